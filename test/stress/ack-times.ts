/** Pings a member from the scenario's process, and measures the times until its acks. */

import { Pinger, type PingTarget } from '../support/pinger.ts'
import { quantile } from '../support/report/statistics.ts'
import type { StressPool } from './pool.ts'

const PINGS_PER_SECOND = 50
/** The time that the last acks get. */
const LAST_ACKS_MS = 1_000

/** Milliseconds, of the pings that were answered. */
export interface AckTimes {
  pings: number
  unanswered: number
  p50: number
  p90: number
  p99: number
}

export async function ackTimes(pool: StressPool, target: PingTarget, until: number): Promise<AckTimes> {
  const pinger = await Pinger.open(target, { sourceIp: pool.machines.own })
  await pool.evenly(PINGS_PER_SECOND, until, () => pinger.ping())
  await pool.pause(LAST_ACKS_MS, LAST_ACKS_MS)
  pinger.close()
  const times = pinger.acks.map(({ ms }) => ms)
  const [p50, p90, p99] = [0.5, 0.9, 0.99].map((share) => Math.round(quantile(times, share) * 100) / 100)
  return { pings: pinger.sent, unanswered: pinger.sent - times.length, p50, p90, p99 }
}
