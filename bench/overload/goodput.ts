/** What a responder delivers at multiples of its capacity. */
import { slowestCheck } from '../../test/support/overload/health-check.ts'
import type { Size } from '../../test/support/report/report.ts'
import { median, quantile } from '../../test/support/report/statistics.ts'
import { type Entrant, Schedule } from '../schedule.ts'
import { type SystemName, TIMEOUT_MS } from './clients.ts'
import type { HandlerName } from './handlers.ts'
import { requestPages } from './pages.ts'
import { type Pair, withPair } from './pair.ts'

const MIB = 2 ** 20
const IN_FLIGHT = 16
const WARM_UP_MS = 300

export interface Plan {
  /** Multiples of the capacity. */
  loads: readonly number[]
  /** At twice the capacity, a plain queue still delivers in time for two timeouts. */
  settleMs: number
  windowMs: number
  /** The clients of the responder's own HTTP server. The capacity is measured without them. */
  pageClients?: number
}

export const PLANS: Readonly<Record<Size, Plan>> = {
  full: { loads: [0.5, 0.8, 2, 5, 10], settleMs: 2.5 * TIMEOUT_MS, windowMs: 2_000 },
  quick: { loads: [0.5, 10], settleMs: 1.5 * TIMEOUT_MS, windowMs: 500 },
}

/** Rates are percentages of the capacity. */
export interface Trial {
  /** The label of the entrant. */
  system: string
  load: number
  /** Less than the load if the caller could not keep up. */
  sent: number
  goodput: number
  refused: number
  /** Their number in the whole trial. */
  refusals: number
  responseMedianMs: number
  responseP99Ms: number
  refusalMedianMs: number
  slowestCheckMs: number
  peakMiB: number
  pagesPerSecond: number
}

/** Responses a second in a closed loop. */
async function capacityOf({ caller }: Pair, { windowMs }: Plan): Promise<number> {
  await caller.call('saturate', IN_FLIGHT, WARM_UP_MS)
  const startedAt = performance.now()
  const { answered } = await caller.call('saturate', IN_FLIGHT, windowMs / 2)
  return (1_000 * answered) / (performance.now() - startedAt)
}

async function trial(pair: Pair, capacity: number, load: number, plan: Plan): Promise<Omit<Trial, 'system'>> {
  await pair.caller.call('saturate', IN_FLIGHT, WARM_UP_MS)
  const offer = pair.caller.call(
    'offer',
    load * capacity,
    load < 1 ? WARM_UP_MS : plan.settleMs,
    plan.windowMs,
  )
  const [{ sent, latencies, refusals }, slowestCheckMs, pagesPerSecond] = await Promise.all([
    offer,
    slowestCheck(pair.healthPort, offer),
    requestPages(pair.pagePort, plan.pageClients ?? 0, offer),
  ])
  const percent = (count: number) => (100 * count) / ((capacity * plan.windowMs) / 1_000)
  return {
    load,
    sent: percent(sent),
    goodput: percent(latencies.answered.length),
    refused: percent(latencies.refused.length),
    refusals,
    responseMedianMs: median(latencies.answered),
    responseP99Ms: quantile(latencies.answered, 0.99),
    refusalMedianMs: median(latencies.refused),
    slowestCheckMs,
    pagesPerSecond,
    peakMiB: pair.responderPeakBytes() / MIB,
  }
}

/** The capacity is that of the fastest system. Each trial has new processes, since a backlog can last for minutes. */
export async function measureGoodput(
  handler: HandlerName,
  entrants: readonly Entrant<SystemName>[],
  plan: Plan,
): Promise<{ capacity: number; trials: Trial[] }> {
  const schedule = new Schedule(entrants)
  const capacities = await schedule.run(1, ({ system }) =>
    withPair(system, handler, (pair) => capacityOf(pair, plan)),
  )
  const capacity = Math.max(0, ...capacities.flatMap(({ samples }) => samples))
  const measured = await schedule.run(plan.loads.length, ({ system }, round) =>
    withPair(system, handler, (pair) => trial(pair, capacity, plan.loads[round], plan)),
  )
  const trials = plan.loads.flatMap((_, round) =>
    measured.map(({ label, samples }) => ({ system: label, ...samples[round] })),
  )
  return { capacity, trials }
}
