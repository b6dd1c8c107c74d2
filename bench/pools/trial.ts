/**
 * One trial of a cluster in its own process and network namespace:
 * `node trial.js own|shared ORDER` prints the result.
 */
import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { runInOwnNetwork, trafficSoFar } from '../../harness/processes/own-network.ts'
import { cpuOf, memoryOf } from '../../harness/processes/process-cost.ts'
import { median } from '../../harness/report/statistics.ts'
import { type MemberKind, ProcessPool, starterOf, type Times } from './pool.ts'

export interface TrialOrder {
  kind: MemberKind
  count: number
  /**
   * The milliseconds of the pause after the joins, and of the measured rest. Without a rest only
   * the joins are measured.
   */
  settle: number
  rest: number
  events: number
  /** The number of rounds in which some members are killed at once. */
  kills: number
}

export interface Trial {
  kind: MemberKind
  count: number
  /** The load average of the machine before the trial. */
  load: number
  /** The number of members that are killed at once in each round. */
  atOnce: number
  /**
   * The milliseconds until each member listed all others. Here and below, members that
   * never did are missing.
   */
  formed: Times
  /**
   * Per member and minute at rest: the median processor time in seconds, and the traffic over
   * loopback, which is NaN on a shared one.
   */
  cpu: number
  datagrams: number
  bytes: number
  /**
   * The same processor time at the end, after the events and deaths, when V8 has compiled all code.
   */
  cpuLater: number
  /** The median memory of the members in MiB. */
  memory: number
  events: Times[]
  deaths: Times[]
}

const MIB = 2 ** 20
const MINUTE = 60_000

type Loopback = 'own' | 'shared'

/** Runs a trial in its own process, and in its own namespace if that is possible. */
export async function trial(order: TrialOrder): Promise<Trial> {
  const output = await runInOwnNetwork(fileURLToPath(import.meta.url), [JSON.stringify(order)])
  const found: Trial = JSON.parse(output)
  // JSON has no NaN.
  return { ...found, datagrams: found.datagrams ?? Number.NaN, bytes: found.bytes ?? Number.NaN }
}

/** The median processor time of a member per minute, in seconds. */
async function idleCpu({ members }: ProcessPool, milliseconds: number): Promise<number> {
  const before = members.map(({ pid }) => cpuOf(pid))
  await sleep(milliseconds)
  return median(members.map(({ pid }, i) => (cpuOf(pid) - before[i]) / 1e6 / (milliseconds / MINUTE)))
}

async function rest(pool: ProcessPool, milliseconds: number, loopback: Loopback) {
  const { members } = pool
  const from = trafficSoFar()
  const cpu = await idleCpu(pool, milliseconds)
  const until = trafficSoFar()
  const each = (total: number) =>
    loopback === 'own' ? total / members.length / (milliseconds / MINUTE) : Number.NaN
  return {
    cpu,
    datagrams: each(until.datagrams - from.datagrams),
    bytes: each(until.bytes - from.bytes),
    memory: median(members.map(({ pid }) => memoryOf(pid).resident / MIB)),
  }
}

/**
 * The number of members that are killed at once. With so few their deaths do not affect each other.
 */
function dyingAtOnce(count: number): number {
  return Math.max(1, Math.floor(count / 15))
}

/** Different members in each round, but never the first, which the others join when they return. */
function victims(round: number, count: number): number[] {
  const some = dyingAtOnce(count)
  return Array.from({ length: some }, (_, i) => 1 + ((round * some + i) % (count - 1)))
}

async function run(order: TrialOrder, loopback: Loopback): Promise<Trial> {
  const { kind, count } = order
  const setting = { kind, count, load: loadavg()[0], atOnce: dyingAtOnce(count) }
  const pool = new ProcessPool(starterOf(kind))
  try {
    const formed = (await pool.form(count)).filter(Number.isFinite)
    const nothing = { cpu: 0, cpuLater: 0, datagrams: 0, bytes: 0, memory: 0 }
    if (order.rest === 0) return { ...setting, formed, ...nothing, events: [], deaths: [] }
    await sleep(order.settle)
    const rested = await rest(pool, order.rest, loopback)
    const events: Times[] = []
    for (let i = 0; i < order.events; i++) events.push(await pool.event(i))
    const deaths: Times[] = []
    for (let i = 0; i < order.kills; i++) deaths.push(...(await pool.deaths(victims(i, count))))
    await sleep(order.settle)
    const cpuLater = await idleCpu(pool, order.rest)
    return { ...setting, formed, ...rested, cpuLater, events, deaths }
  } finally {
    await pool.end()
  }
}

const [, script, loopback, order] = process.argv
if (script === fileURLToPath(import.meta.url) && (loopback === 'own' || loopback === 'shared')) {
  console.log(JSON.stringify(await run(JSON.parse(order), loopback)))
  process.exit(0)
}
