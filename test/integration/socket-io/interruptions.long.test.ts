/**
 * One of three servers is paused or cut off for 16 s, with default options and real TCP. Each server
 * has a client with WebSocket and one with long polling. The last test pauses a server during a deployment.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import {
  inNamespace,
  type Machine,
  VirtualNetwork,
  withoutNamespaces,
} from '../../support/networks/virtual-network.ts'
import { Calls, freeze, kill, killAtExit } from '../../support/processes/child-process.ts'
import { PREVIOUS_RELEASE, withoutReleased } from '../../support/released.ts'
import type { InterruptedFunctions } from './interrupted-program.ts'
import type { Version } from './library.ts'

const PROGRAM = join(import.meta.dirname, 'interrupted-program.js')
/** Those of 16 s. */
const BROADCASTS_IN_FAULT = 160
/** The healing of a partition can take a `reconnectInterval`, or a retransmission of TCP. */
const PATIENT = { within: 120_000 }
const SECRETS = 20
const NO_HARM = { missed: 0, misplaced: 0, secrets: 0, disconnects: 0 }

function startIn(t: TestContext, { namespace }: Machine, ...commandLine: string[]): ChildProcess {
  const [command, ...args] = [...inNamespace(namespace), ...commandLine]
  const child = spawn(command, args, {
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    serialization: 'advanced',
  })
  killAtExit(child)
  t.after(() => kill(child))
  return child
}

async function startProgram(t: TestContext, machine: Machine) {
  const child = startIn(t, machine, process.execPath, PROGRAM)
  const calls = new Calls<InterruptedFunctions>(child, machine.ip)
  await calls.ready
  const call: typeof calls.call = (name, ...args) => calls.call(name, ...args)
  return { machine, child, call }
}

/** What the clients have noticed, in sums over all of them. */
async function harmOf(t: TestContext, fault: 'pause' | 'partition') {
  const network = new VirtualNetwork(t)
  const machines = [network.add(), network.add(), network.add()]
  const [clients, ...servers] = await Promise.all(
    [network.bridge, ...machines].map((one) => startProgram(t, one)),
  )
  const [first, , victim] = servers
  const meet = async () => {
    for (const { call } of servers)
      await eventually('three servers', async () => (await call('serverCount')) === 3)
  }
  const broadcastsPass = async (count: number) => {
    const end = (await first.call('sentCount')) + count
    await eventually(`${count} broadcasts`, async () => (await first.call('sentCount')) >= end, PATIENT)
  }
  for (const { call, machine } of servers) await call('serve', 'current', machine.ip, machines[0].ip)
  await meet()
  for (const { ip } of machines)
    for (const transport of ['websocket', 'polling']) await clients.call('connect', ip, transport)
  for (const { call, machine } of servers) await call('startBroadcasts', machine.ip)
  await broadcastsPass(10)

  if (fault === 'pause') await freeze(victim.child)
  else network.drop({ from: victim.machine }, { to: victim.machine })
  await Promise.all([
    broadcastsPass(BROADCASTS_IN_FAULT),
    eventually('the failure', () => first.call('listsFailure')).then(() => first.call('closeRoom')),
  ])
  if (fault === 'pause') victim.child.kill('SIGCONT')
  else network.drop()

  // A server's broadcasts arrive in order, so nothing before a later one is still on its way.
  const catchUp = async () => {
    const counts = await Promise.all(servers.map(({ call }) => call('sentCount')))
    await eventually(
      'later broadcasts of all servers',
      async () =>
        (await clients.call('records')).every(({ news }) =>
          machines.every(({ ip }, i) => news[ip].some((number) => number > counts[i])),
        ),
      PATIENT,
    )
  }
  await catchUp()
  await first.call('tellSecrets', SECRETS)
  await catchUp()
  const harm = { ...NO_HARM }
  for (const { news, secrets, disconnects } of await clients.call('records')) {
    for (const numbers of Object.values(news)) {
      harm.missed += Math.max(...numbers) - new Set(numbers).size
      harm.misplaced += numbers.filter((number, i) => number <= numbers[i - 1]).length
    }
    harm.secrets += secrets
    harm.disconnects += disconnects
  }
  t.diagnostic(JSON.stringify(harm))
  return harm
}

for (const fault of ['pause', 'partition'] as const) {
  test(`no client notices a ${fault}`, { skip: withoutNamespaces }, async (t) => {
    assert.deepEqual(await harmOf(t, fault), NO_HARM)
  })
}

test(`upgrades from ${PREVIOUS_RELEASE} and goes back under traffic, with a pause of each release`, {
  skip: withoutNamespaces || withoutReleased,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const machines = [network.add(), network.add(), network.add()]
  const clients = await startProgram(t, network.bridge)
  /** Each has one client, whose record has the index of its label. `last` is set at its end. */
  const lives: (Awaited<ReturnType<typeof startProgram>> & { label: number; last?: number })[] = []
  const running = () => lives.filter(({ last }) => last === undefined)
  const start = async (machine: Machine, version: Version) => {
    const server = await startProgram(t, machine)
    await server.call('serve', version, machine.ip, (running()[0]?.machine ?? machine).ip)
    await clients.call('connect', machine.ip, 'websocket')
    await server.call('startBroadcasts', String(lives.length))
    lives.push({ ...server, label: lives.length })
  }
  const assertNothingMissed = async () => {
    const counts = await Promise.all(
      lives.map(({ call, last }) => last ?? call('sentCount').then((count) => count + 1)),
    )
    for (const reader of running()) {
      const record = async () => (await clients.call('records'))[reader.label]
      const senders = lives.filter(({ label, last }) => last === undefined || label > reader.label)
      const hasAll = async () => {
        const { news, disconnects } = await record()
        assert.equal(disconnects, 0)
        return senders.every(({ label }) => news[label]?.includes(counts[label]))
      }
      await eventually(`client ${reader.label} has the latest broadcasts`, hasAll, PATIENT)
      for (const [label, numbers] of Object.entries((await record()).news)) {
        const first = Number(label) >= reader.label ? 1 : numbers[0]
        const end = lives[Number(label)].last ?? first + numbers.length - 1
        assert.deepEqual(
          numbers,
          Array.from({ length: end - first + 1 }, (_, i) => first + i),
        )
      }
    }
  }
  const replaceOldest = async (version: Version) => {
    const [oldest] = running()
    oldest.last = await oldest.call('drain')
    await kill(oldest.child)
    await start(oldest.machine, version)
    await assertNothingMissed()
  }
  const pauseOldest = async () => {
    const [oldest, ...others] = running()
    await freeze(oldest.child)
    for (const { call } of others) await eventually('the failure', () => call('listsFailure'), PATIENT)
    const end = (await others[0].call('sentCount')) + 30
    await eventually('30 broadcasts', async () => (await others[0].call('sentCount')) >= end, PATIENT)
    oldest.child.kill('SIGCONT')
    await assertNothingMissed()
  }

  for (const machine of machines) await start(machine, PREVIOUS_RELEASE)
  await assertNothingMissed()
  for (const version of ['current', PREVIOUS_RELEASE] as const) {
    await replaceOldest(version)
    await pauseOldest()
    await replaceOldest(version)
    await replaceOldest(version)
  }
})
