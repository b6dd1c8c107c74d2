/**
 * One trial of the section `growth`: `node growth-program.js OPERATION SIZE` carries out the
 * operation in a process of its own, and prints its cost in milliseconds.
 */
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { mainThreadTime, ownCpuMs } from '../../test/harness/processes/process-cost.ts'
import { Peer } from '../load/process.ts'
import { PackedCluster, packedSimulate } from './packed.ts'

/** The pause after a join, until the process is at rest. */
const SETTLE = 500
const UPDATES = 900
const UPDATES_PER_SECOND = 500
const QUERIES = 100
const EVENTS_PER_SECOND = 50_000
const EVENTS_PER_PACKET = 10
/** The first Lamport time of sent events. From it on all times have the same length. */
const FIRST_TIME = 65_536
const MEGABYTE = 1_000_000

const OPERATIONS = {
  'list-at-joins': listAtJoins,
  wait,
  simulate,
  queries,
  'read-member-events': readMemberEvents,
  'read-user-events': readUserEvents,
  refuse,
} satisfies Record<string, (size: number) => Promise<number>>

export type Operation = keyof typeof OPERATIONS

/** The cost of an operation in milliseconds. */
export async function costOf(operation: Operation, size: number): Promise<number> {
  const program = fileURLToPath(import.meta.url)
  const { stdout } = await promisify(execFile)(process.execPath, [program, operation, String(size)])
  return Number(stdout)
}

function create(options: ClusterOptions = {}): Promise<Cluster> {
  return PackedCluster.create({ nodeName: 'measured', bind: '127.0.0.1:0', ...options })
}

/** Joins a fake cluster of this size. */
async function joinPool(cluster: Cluster, members: number): Promise<{ peer: Peer; port: number }> {
  const peer = new Peer()
  const { port } = await peer.serve(members)
  await cluster.join([`127.0.0.1:${port}`])
  return { peer, port }
}

/** Resolves when a listener has heard of this number of joins. */
function heardOf(cluster: Cluster, joins: number, listener: () => void): Promise<void> {
  let heard = 0
  return new Promise((resolve) => {
    cluster.on('member-join', ({ members }) => {
      listener()
      heard += members.length
      if (heard === joins) resolve()
    })
  })
}

/**
 * The processor time of the main thread while the member joins a cluster, and a listener asks for
 * the living members at each join.
 */
async function listAtJoins(members: number): Promise<number> {
  const cluster = await create()
  // This member joins too.
  const all = heardOf(cluster, members + 1, () => cluster.members({ status: 'alive' }))
  const before = mainThreadTime().cpu
  await joinPool(cluster, members)
  await all
  return mainThreadTime().cpu - before
}

/**
 * The longest time for which the main thread does nothing else, while members change and a
 * `waitFor` is not satisfied.
 */
async function wait(members: number): Promise<number> {
  const cluster = await create()
  const { peer, port } = await joinPool(cluster, members)
  void cluster.waitFor({ status: 'alive' }, members * 2)
  await sleep(SETTLE)
  let longest = 0
  let last = { at: performance.now(), waited: mainThreadTime().waited }
  const timer = setInterval(() => {
    const next = { at: performance.now(), waited: mainThreadTime().waited }
    // Time in which other processes had the processor is taken off.
    longest = Math.max(longest, next.at - last.at - (next.waited - last.waited))
    last = next
  }, 1)
  const { address: ip, port: own } = cluster.localMember()
  await peer.update({
    ip,
    port: own,
    servedPort: port,
    members: Math.min(UPDATES, members),
    perSecond: UPDATES_PER_SECOND,
  })
  await sleep(SETTLE)
  clearInterval(timer)
  const updated = cluster.members({ tags: { version: '2' } }).length
  if (updated < Math.min(UPDATES, members) * 0.9) throw new Error(`only ${updated} members were updated`)
  return longest
}

/** The processor time until all members of a simulation know each other. */
async function simulate(nodes: number): Promise<number> {
  const start = await packedSimulate()
  const before = ownCpuMs()
  await start({ nodes })
  return ownCpuMs() - before
}

/** The time until queries that are asked at once have all been sent. */
async function queries(members: number): Promise<number> {
  const cluster = await create()
  await joinPool(cluster, members)
  await sleep(SETTLE)
  const from = performance.now()
  await Promise.all(Array.from({ length: QUERIES }, () => cluster.query('load').started))
  return performance.now() - from
}

/** The time to read the joins of a cluster that wait in an iterator. */
async function readMemberEvents(events: number): Promise<number> {
  const cluster = await create()
  const iterator = cluster.events({ types: ['member-join'] })
  const all = heardOf(cluster, events + 1, () => undefined)
  await joinPool(cluster, events)
  await all
  return timeToRead(iterator, events)
}

/** The time to read user events that wait in an iterator. */
async function readUserEvents(events: number): Promise<number> {
  const cluster = await create()
  const iterator = cluster.events({ types: ['user-event'], buffer: events * 2 })
  let heard = 0
  cluster.on('user-event', () => {
    heard += 1
  })
  const { address: ip, port } = cluster.localMember()
  const peer = new Peer()
  for (let from = FIRST_TIME; heard < events; ) {
    const sent = await peer.send({
      ip,
      port,
      from,
      what: 'events',
      messagesPerSecond: EVENTS_PER_SECOND,
      seconds: (events - heard) / EVENTS_PER_SECOND,
      payloadBytes: 32,
      perPacket: EVENTS_PER_PACKET,
    })
    from += sent.events
    await sleep(SETTLE)
  }
  return timeToRead(iterator, events)
}

async function timeToRead(iterator: AsyncIterator<unknown>, events: number): Promise<number> {
  const from = performance.now()
  for (let read = 0; read < events; read++) await iterator.next()
  return performance.now() - from
}

/**
 * The longest time until a value of so many megabytes is refused, of the calls that take
 * tags or a payload.
 */
async function refuse(megabytes: number): Promise<number> {
  const cluster = await create()
  const text = 'x'.repeat(megabytes * MEGABYTE)
  const bytes = new Uint8Array(megabytes * MEGABYTE)
  const calls = [
    () => cluster.setTags({ text }),
    () => cluster.userEvent('load', text),
    () => cluster.userEvent('load', bytes),
    () => cluster.query('load', text).started,
    () => cluster.query('load', bytes).started,
  ]
  let longest = 0
  for (const call of calls) {
    const from = performance.now()
    const isRefused = await call().then(
      () => false,
      () => true,
    )
    if (!isRefused) throw new Error('a value that is far too long was taken')
    longest = Math.max(longest, performance.now() - from)
  }
  return longest
}

const isOperation = (text: string): text is Operation => Object.hasOwn(OPERATIONS, text)

const [, script, operation = '', size] = process.argv
if (script === fileURLToPath(import.meta.url)) {
  if (!isOperation(operation)) throw new Error(`no operation ${operation}`)
  console.log(await OPERATIONS[operation](Number(size)))
  process.exit(0)
}
