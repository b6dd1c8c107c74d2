/** User events across a real partition, beside a Serf agent and beside the previous release, judged by `EventRule`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { type JudgedMember, type JudgedOptions, JudgedProcesses } from '../../../support/judged-processes.ts'
import { type Machine, VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../../support/released.ts'

/** More than a push/pull carries. */
const BUSY_EVENTS = 600

const between = (one: Machine, other: Machine) => [
  { from: one, to: other },
  { from: other, to: one },
]

function optionsAt(nodeName: string, { namespace, ip }: Machine, seed?: Machine): JudgedOptions {
  const seeds = seed && { seeds: [seed.ip] }
  return { nodeName, namespace, bind: `${ip}:7946`, pushPullInterval: 1_000, tcpTimeout: 2_000, ...seeds }
}

/** After this, only repair can bring the member's events to others. */
async function gossipEnded(member: JudgedMember): Promise<void> {
  await eventually(
    `${member.name} has no queued event`,
    async () => (await member.call('queuedEvents')) === 0,
    {
      within: 60_000,
    },
  )
}

test('repairs events through a Serf agent, which accepts the added fields', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [left, middle, right] = [network.add(), network.add(), network.add()]
  const flags = ['-log-level=debug']
  const agent = await SerfAgent.run(t, { name: 'agent', namespace: middle.namespace, ip: middle.ip, flags })
  const cluster = new JudgedProcesses(t)
  const sender = await cluster.start(optionsAt('sender', left, middle))
  const receiver = await cluster.start(optionsAt('receiver', right, middle))
  await cluster.converge(3)
  for (const member of [sender, receiver]) await member.call('send', 'earlier', 2)
  await cluster.judge()

  // From now on, the states of both members list sequence numbers.
  const logged = agent.output.length
  const hasPushed = ({ ip }: Machine) => agent.output.includes(`Stream connection from=${ip}:`, logged)
  await eventually('both members push their state to the agent', () => [left, right].every(hasPushed))

  network.drop(...between(left, right), ...between(middle, right))
  await sender.call('send', 'missed', 20)
  await gossipEnded(sender)
  await eventually('the agent has no queued event', async () =>
    /event_queue = 0/.test((await agent.command('serf', 'info')).stdout),
  )
  network.drop(...between(left, right))
  await sender.call('send', 'later', 1)
  await cluster.judge()
  assert.equal(cluster.delivered(receiver, 'missed'), 20)

  // The direct route must not bring the events again.
  network.drop()
  await sender.call('send', 'last', 1)
  await cluster.judge()
  const partitionNoise =
    /timeout|no route|unreachable|broken pipe|reset by peer|EOF|refut|suspect|able to connect|fallback/i
  const warnings = agent.output.split('\n').filter((line) => /\[(WARN|ERR)\]/.test(line))
  assert.deepEqual(
    warnings.filter((line) => !partitionNoise.test(line)),
    [],
  )
})

test(`repairs events in both directions between ${PREVIOUS_RELEASE} and this version`, {
  skip: withoutNamespaces || withoutReleased,
}, async (t) => {
  const library = releasedLibrary()
  const network = new VirtualNetwork(t)
  const [oldMachine, ...newMachines] = [network.add(), network.add(), network.add()]
  const cluster = new JudgedProcesses(t)
  const first = await cluster.start(optionsAt('first', newMachines[0]))
  const old = await cluster.start({ ...optionsAt('old', oldMachine, newMachines[0]), library })
  await cluster.converge()
  await old.call('send', 'earlier', 2)
  // This member gets its first state from the older one.
  const second = await cluster.start(optionsAt('second', newMachines[1], oldMachine))
  await cluster.converge()
  const members = [first, old, second]
  for (const member of members) await member.call('send', 'hello', 1)
  await cluster.judge()

  network.drop(...newMachines.flatMap((machine) => between(oldMachine, machine)))
  await Promise.all([first, old].map((member) => member.call('send', 'busy', BUSY_EVENTS)))
  await Promise.all(members.map(gossipEnded))
  network.drop()
  for (const member of members) await member.call('send', 'last', 1)
  await cluster.judge()
  for (const member of members) assert.equal(cluster.delivered(member, 'busy'), 2 * BUSY_EVENTS)
  assert.equal(cluster.delivered(second, 'earlier'), 0)
})
