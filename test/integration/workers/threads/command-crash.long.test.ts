/** An actor that throws while it runs a command is restarted, like one that throws at other input. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import type { Actors } from '../../../../src/cluster/environment.ts'
import { queryRequest } from '../../../../src/cluster/queries.ts'
import { actorOf, type Command, type CommandType } from '../../../../src/mail/commands.ts'
import { performance } from '../../../../src/system/timers.ts'
import { mainThread } from '../../../../workers/main-thread/main-thread.ts'
import { plant, throwAtCommand } from '../../../support/faults/faults.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

/** The compiler requires a row for each command. */
const FIELDS: { [One in Command as One['type']]: Omit<One, 'type' | 'of'> } = {
  coordinate: { name: 'one' },
  coordinates: { names: [] },
  distances: { from: 'one', names: [] },
  paths: { names: [] },
  ping: { name: 'one', ip: '127.0.0.1', port: 1 },
  join: { seeds: [] },
  'wait-for-join': {},
  'found-seeds': { seeds: [] },
  'cancel-join': { ticket: 1 },
  'force-leave': { name: 'other', prune: false },
  'set-tags': { tags: { role: 'web' } },
  'tell-tags': {},
  'user-event': { name: 'deploy', payload: null, coalesce: false },
  'flush-events': {},
  'resend-events': { events: [] },
  history: { name: '' },
  probe: { name: 'one' },
  'link-opener': { name: 'one', offer: new Uint8Array(0) },
  'retire-links': {},
  query: { query: 1, request: queryRequest('load', undefined, {}) },
  'query-close': { query: 1 },
  respond: { lamportTime: 1, queryId: 1, payload: new Uint8Array(0) },
  restore: { isConfirmed: true },
  'confirm-start': {},
  sync: {},
  encrypt: {},
  'keep-tags': { tags: {} },
  fingerprints: {},
  metrics: {},
  leave: {},
}

const ALL = Object.entries(FIELDS).flatMap(([type, fields]) =>
  type === 'metrics' ? ['detector', 'gossip', 'dispatch'].map((of) => ({ type, of })) : [{ type, ...fields }],
) as Command[]

/** Each crash costs the start of threads, and all commands of an actor take the same path to it. */
function inCi(...types: CommandType[]): Command[] {
  return IS_FULL_MATRIX ? ALL : ALL.filter(({ type }) => types.includes(type))
}

interface Process {
  readonly cluster: Cluster
  /** Takes any command, also those that no method sends by itself. */
  readonly actors: Actors
}

async function start(t: TestContext, options: ClusterOptions): Promise<Process> {
  let actors: Actors | undefined
  const startActors: typeof mainThread.startActors = async (...args) =>
    (actors = await mainThread.startActors(...args))
  const cluster = await Cluster.createOn(
    { ...mainThread, startActors },
    { ...LOAD_TOLERANT, nodeName: 'one', bind: '127.0.0.1:0', ...options },
  )
  t.after(() => cluster.shutdown())
  assert.ok(actors !== undefined)
  return { cluster, actors }
}

/** Returns a function that moves the supervisor's clock beyond its limit of restarts per minute. */
function skipMinutes(t: TestContext): () => void {
  const now = performance.now.bind(performance)
  let skipped = 0
  t.mock.method(performance, 'now', () => now() + skipped)
  return () => {
    skipped += 60_000
  }
}

/** Resolves when all processes have reported the restart, and work again. */
async function crash(sender: Process, command: Command, processes = [sender]): Promise<void> {
  const signal = AbortSignal.timeout(60_000)
  const restarts = processes.map(({ cluster }) => once(cluster, 'restarted', { signal }))
  throwAtCommand(actorOf(command), command.type)
  sender.actors.ask(command).catch(() => undefined)
  const [[{ actor, error }]] = await Promise.all(restarts)
  assert.equal(actor, actorOf(command))
  assert.match(String(error), new RegExp(`planted in ${command.type}$`))
  for (const { cluster } of processes) assert.ok((await cluster.userEvent('works again')).lamportTime > 0)
}

const SAMPLE = inCi('coordinate', 'history', 'fingerprints')

plant('one')

for (const [threads, commands] of [
  ['none', ALL],
  ['one', SAMPLE],
  ['per-actor', SAMPLE],
] as const)
  test(`restarts after an exception in each of ${commands.length} commands (threads: ${threads})`, async (t) => {
    const skipMinute = skipMinutes(t)
    const member = await start(t, { threads })
    for (const command of commands) {
      await crash(member, command)
      skipMinute()
    }
  })

test('restarts a shared member after an exception in each command of an attached process', async (t) => {
  const skipMinute = skipMinutes(t)
  const share = folderOf(t, 'share-')
  const processes = [await start(t, { share }), await start(t, { share })]
  const [host, attached] = processes
  for (const command of ALL) {
    // Only the leave of the last process reaches gossip.
    if (command.type === 'leave') await host.actors.ask(command)
    // The host process accepts these from no other process.
    const isOfHost = ['restore', 'confirm-start', 'retire-links'].includes(command.type)
    await crash(isOfHost ? host : attached, command, processes)
    skipMinute()
  }
})

test('does not report the restart of an actor as a restart of the member', async (t) => {
  const member = await start(t, { threads: 'one' })
  const observer = await startMember(t, { ...LOAD_TOLERANT, nodeName: 'observer' })
  const reports: string[] = []
  observer.on('member-restart', ({ type }) => reports.push(type))
  await observer.join([addressOf(member.cluster)])
  await crash(member, { type: 'history', name: '' })
  // The new actor sends the tags after its first alive message.
  await member.cluster.waitFor({ name: 'observer', status: 'alive' }, 1)
  const updated = once(observer, 'member-update')
  await member.cluster.setTags({ after: 'crash' })
  await updated
  assert.deepEqual(reports, [])
})

for (const threads of ['none', 'one'] as const)
  test(`rejects the call whose command has crashed an actor (threads: ${threads})`, async (t) => {
    const { cluster } = await start(t, { threads })
    throwAtCommand('gossip', 'history')
    await assert.rejects(cluster.history(), { code: 'ERR_ACTOR_EXITED', actor: 'gossip' })
  })

test('rejects history() for a name that is not a string', async (t) => {
  const cluster = await startMember(t, { nodeName: 'one' })
  await assert.rejects(cluster.history(JSON.parse('{ "toString": 1 }')), { code: 'ERR_INVALID_ARGUMENT' })
})
