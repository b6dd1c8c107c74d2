/** The workloads that several releases play. Times are in ms. */
import { SeededRandom } from '../../../src/util/random.ts'

export interface Workload {
  /** All requests at once, or at random times for a while. */
  readonly requests: { burst: number } | { perSecond: number; durationMs: number }
  readonly timeoutMs: number
  /** A handler waits for I/O, and then computes. Without I/O it is synchronous. */
  readonly ioMs: number
  readonly computeMs: number
  /** Clients of the responder's own HTTP server. A page blocks the thread, and its client then pauses. */
  readonly http?: { clients: number; pageMs: number; pauseMs: number } | undefined
  /** The responder's own task, which runs again and again. */
  readonly task?: { workMs: number; pauseMs: number } | undefined
}

const TWO_THIRDS_HTTP = { clients: 2, pageMs: 3, pauseMs: 5 }
const FEW_CLIENTS = { clients: 4, pageMs: 3, pauseMs: 0 }
const MANY_CLIENTS = { clients: 40, pageMs: 3, pauseMs: 0 }
/** After each page the thread must wait for a core, so few long ones suffer least from a busy machine. */
const SLOW_PAGES = { clients: 4, pageMs: 50, pauseMs: 0 }
const LONG_TASK = { workMs: 100, pauseMs: 10 }

/** 0.5.0 answers all of these, and 0.6.0 only the last. */
export const FIXED_WORKLOADS: readonly Workload[] = [
  { requests: { burst: 1_000 }, timeoutMs: 1_000, ioMs: 300, computeMs: 0, http: TWO_THIRDS_HTTP },
  { requests: { burst: 1_000 }, timeoutMs: 1_000, ioMs: 300, computeMs: 0, http: FEW_CLIENTS },
  { requests: { burst: 1_000 }, timeoutMs: 2_000, ioMs: 1_000, computeMs: 0, http: MANY_CLIENTS },
  {
    requests: { perSecond: 500, durationMs: 2_000 },
    timeoutMs: 1_000,
    ioMs: 10,
    computeMs: 0,
    http: MANY_CLIENTS,
  },
  // The next two leave seconds to spare, so that they can be judged on a busy machine too.
  {
    requests: { perSecond: 200, durationMs: 6_000 },
    timeoutMs: 5_000,
    ioMs: 10,
    computeMs: 0,
    task: LONG_TASK,
  },
  { requests: { burst: 1_000 }, timeoutMs: 6_000, ioMs: 2_000, computeMs: 0, http: SLOW_PAGES },
  {
    requests: { perSecond: 40, durationMs: 2_000 },
    timeoutMs: 2_000,
    ioMs: 0,
    computeMs: 5,
    http: FEW_CLIENTS,
  },
]

/** Handlers that compute need at most half of the thread, or half of the timeout for a burst. */
export function randomWorkload(random: SeededRandom): Workload {
  const pick = <Choice>(...choices: Choice[]): Choice => choices[random.below(choices.length)]
  const ioMs = pick(0, 10, 300)
  const computeMs = ioMs === 0 ? pick(1, 5, 20) : pick(0, 0, 1, 5)
  const timeoutMs = pick(1_000, 2_000, 5_000)
  const within = (wanted: number, budgetMs: number) => Math.min(wanted, Math.floor(budgetMs / computeMs))
  const burst = { burst: within(pick(100, 1_000, 2_000), timeoutMs / 2) }
  const steady = { perSecond: within(pick(50, 200, 1_000), 500), durationMs: 3_000 }
  return {
    requests: pick<Workload['requests']>(burst, steady),
    timeoutMs,
    ioMs,
    computeMs,
    http: pick(undefined, undefined, TWO_THIRDS_HTTP, FEW_CLIENTS, MANY_CLIENTS, SLOW_PAGES),
    task: pick(undefined, undefined, LONG_TASK, { workMs: 20, pauseMs: 20 }, { workMs: 250, pauseMs: 500 }),
  }
}

/** When each request is sent, from the start. All releases get the same times. */
export function sendTimesOf({ requests }: Workload, seed: number): number[] {
  if ('burst' in requests) return Array(requests.burst).fill(0)
  const random = new SeededRandom(seed)
  const gapMs = () => (-1_000 * Math.log(1 - random.next())) / requests.perSecond
  const times: number[] = []
  for (let at = 0; at < requests.durationMs; at += gapMs()) times.push(at)
  return times
}

export function describeWorkload({ requests, timeoutMs, ioMs, computeMs, http, task }: Workload): string {
  return [
    'burst' in requests ? `${requests.burst} at once` : `${requests.perSecond} a second`,
    ioMs > 0 && `I/O ${ioMs} ms`,
    computeMs > 0 && `computing ${computeMs} ms`,
    `timeout ${timeoutMs} ms`,
    http && `${http.clients} HTTP clients with pages of ${http.pageMs} ms`,
    task && `a task of ${task.workMs} ms`,
  ]
    .filter(Boolean)
    .join(', ')
}
