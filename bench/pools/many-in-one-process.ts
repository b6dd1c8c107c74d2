/**
 * Many members in one process on its main thread. This file is also the program of one trial:
 * `node many-in-one-process.js own|shared COUNT REST`.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Cluster } from 'folkmoot'
import { runInOwnNetwork, trafficSoFar } from '../../test/harness/processes/own-network.ts'
import { memoryOf, ownCpuMs } from '../../test/harness/processes/process-cost.ts'
import { PackedCluster } from './packed.ts'

export interface ManyMembers {
  count: number
  /** The milliseconds until all members list each other; Infinity if they did not in time. */
  formed: number
  /**
   * The memory of a member in KiB: the growth of the process since it had one member, at rest and
   * after garbage collection.
   */
  memory: number
  /**
   * The processor time in seconds and the packets of a member per minute at rest. Packets are NaN
   * on a shared loopback.
   */
  cpu: number
  datagrams: number
  /** The milliseconds until one event has reached half of the members, and all. */
  eventHalf: number
  eventAll: number
}

const TIMEOUT = 400_000
const SETTLE = 20_000
const CHECK_EVERY = 50
const MINUTE = 60_000
const KIB = 1_024
/** The number of members that are created or join at once. More would only wait for the thread. */
const BATCH = 20

export async function measureMany(count: number, rest: number): Promise<ManyMembers> {
  const output = await runInOwnNetwork(fileURLToPath(import.meta.url), [String(count), String(rest)])
  const found: ManyMembers = JSON.parse(output, (_key, value) => value ?? Number.NaN)
  return found
}

async function make(count: number): Promise<Cluster[]> {
  const members: Cluster[] = []
  const one = (i: number) =>
    PackedCluster.create({ nodeName: `m${i}`, bind: '127.0.0.1:0', threads: 'none', hostStall: { after: 0 } })
  for (let i = 0; i < count; i += BATCH)
    members.push(
      ...(await Promise.all(Array.from({ length: Math.min(BATCH, count - i) }, (_, j) => one(i + j)))),
    )
  return members
}

async function form(members: readonly Cluster[]): Promise<number> {
  const [first, ...others] = members
  const { address, port } = first.localMember()
  const from = performance.now()
  // A member accepts at most 128 push/pulls at once.
  for (let i = 0; i < others.length; i += BATCH)
    await Promise.allSettled(others.slice(i, i + BATCH).map((member) => member.join([`${address}:${port}`])))
  while (members.some((member) => member.memberCount < members.length)) {
    if (performance.now() - from > TIMEOUT) return Number.POSITIVE_INFINITY
    await sleep(CHECK_EVERY)
  }
  return performance.now() - from
}

async function event(members: readonly Cluster[]): Promise<number[]> {
  const from = performance.now()
  const times: number[] = []
  const received = members.map(async (member) => {
    await once(member, 'user-event')
    times.push(performance.now() - from)
  })
  await members[members.length >> 1].userEvent('deploy', 'x'.repeat(64))
  await Promise.race([Promise.all(received), sleep(TIMEOUT)])
  return times
}

async function run(count: number, rest: number, loopback: string): Promise<ManyMembers> {
  const resident = () => {
    globalThis.gc?.()
    return memoryOf(process.pid).resident / KIB
  }
  const [first] = await make(1)
  const alone = resident()
  await first.shutdown()
  const members = await make(count)
  const formed = await form(members)
  await sleep(Math.min(SETTLE, rest))
  const memory = (resident() - alone) / (count - 1)
  const [before, from] = [ownCpuMs(), trafficSoFar()]
  await sleep(rest)
  const cpuMs = ownCpuMs() - before
  const memberMinutes = (count * rest) / MINUTE
  const sent = trafficSoFar().datagrams - from.datagrams
  const times = await event(members)
  return {
    count,
    formed,
    memory,
    cpu: cpuMs / 1_000 / memberMinutes,
    datagrams: loopback === 'own' ? sent / memberMinutes : Number.NaN,
    eventHalf: times[Math.ceil(count / 2) - 1] ?? Number.POSITIVE_INFINITY,
    eventAll: times[count - 1] ?? Number.POSITIVE_INFINITY,
  }
}

const [, script, loopback, count, rest] = process.argv
if (script === fileURLToPath(import.meta.url)) {
  console.log(JSON.stringify(await run(Number(count), Number(rest), loopback)))
  process.exit(0)
}
