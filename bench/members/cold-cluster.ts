/**
 * One trial of a cluster in its own process and network namespace:
 * `node cold-cluster.js own|shared ORDER` prints the result.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { runInOwnNetwork, trafficSoFar } from '../../test/support/processes/own-network.ts'
import { cpuOf, memoryOf } from '../../test/support/processes/process-cost.ts'
import { median } from '../../test/support/report/statistics.ts'
import { type MemberKind, ProcessCluster, starterOf, type Times } from './process-cluster.ts'

export interface TrialOrder {
  kind: MemberKind
  count: number
  /** The pause after the joins. */
  settleMs: number
  restMs: number
}

export interface Trial {
  kind: MemberKind
  count: number
  /** The milliseconds until each member listed all others. Members that never did are missing. */
  formed: Times
  /**
   * Per member and minute at rest: the median processor time in seconds, and the traffic over
   * loopback, which is NaN on a shared one.
   */
  cpu: number
  datagrams: number
  bytes: number
  /** The median memory of the members in MiB. */
  memory: number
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
async function idleCpu({ members }: ProcessCluster, milliseconds: number): Promise<number> {
  const before = members.map(({ pid }) => cpuOf(pid))
  await sleep(milliseconds)
  return median(members.map(({ pid }, i) => (cpuOf(pid) - before[i]) / 1e6 / (milliseconds / MINUTE)))
}

async function rest(pool: ProcessCluster, milliseconds: number, loopback: Loopback) {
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

async function run({ kind, count, settleMs, restMs }: TrialOrder, loopback: Loopback): Promise<Trial> {
  const pool = new ProcessCluster(starterOf(kind))
  try {
    const formed = (await pool.form(count)).filter(Number.isFinite)
    await sleep(settleMs)
    return { kind, count, formed, ...(await rest(pool, restMs, loopback)) }
  } finally {
    await pool.end()
  }
}

const [, script, loopback, order] = process.argv
if (script === fileURLToPath(import.meta.url) && (loopback === 'own' || loopback === 'shared')) {
  console.log(JSON.stringify(await run(JSON.parse(order), loopback)))
  process.exit(0)
}
