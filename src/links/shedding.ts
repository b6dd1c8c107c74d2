/**
 * Decides which requests of a backlog cannot be answered in time.
 *
 * A burst is never refused on a prediction: its requests wait until their time is almost over. Only a
 * backlog that has stood for half of a request's time refuses it on arrival. The estimates end with
 * their backlog, or a second after the last request that has missed its time. Those of jobs can last longer.
 */

/** The share of its time that a request may be predicted to take. The rest absorbs errors. */
const USABLE_SHARE = 0.85
/** A request expires this long before its deadline, so that a response or a refusal arrives in time. */
const MARGIN = { minMs: 25, share: 0.02, maxShare: 0.25 } as const
const MIN_INTERVAL = { starts: 8, ms: 100 } as const
/** After a request has missed its time, slow calls are expected for this long. */
const OVERLOADED_MS = 1_000
const AVERAGED_CALLS = 16
/**
 * Jobs are long if they take this share of their time on average. They start and miss their time in waves,
 * so their overload lasts for several average durations after a miss.
 */
const LONG_JOBS = { minShare: 1 / 2, averagedJobs: 32, overloadedDurations: 4 } as const

export interface Timed {
  readonly arrivedAt: number
  /** When its caller gives up, by the clock of this process. Infinity if that is unknown. */
  readonly deadline: number
}

/** The last moment at which a request is refused rather than left to time out. */
export function expiryOf({ arrivedAt, deadline }: Timed): number {
  if (deadline === Number.POSITIVE_INFINITY) return deadline
  const timeMs = Math.max(0, deadline - arrivedAt)
  return deadline - Math.min(MARGIN.maxShare * timeMs, Math.max(MARGIN.minMs, MARGIN.share * timeMs))
}

export class Shedding {
  /** No waiting request expires earlier. */
  expiresAt = Number.POSITIVE_INFINITY
  readonly #since: number
  #intervalAt: number
  #starts = 0
  /**
   * The average time between handler starts in the last interval, and the smaller of the last two
   * averages, which one slow call cannot distort.
   */
  #lastMsPerStart = 0
  #msPerStart = 0
  #calls = 0
  #handlerMs = 0
  #deviationMs = 0
  #jobs = 0
  /** The average share of its own time that a job has taken. It stays 0 for ordinary requests. */
  #jobShare = 0
  #missedAt = Number.NEGATIVE_INFINITY

  /** `last` belongs to a backlog of the topic that has ended during an overload. */
  constructor(now: number, last?: Shedding) {
    this.#since = this.#intervalAt = now
    if (last === undefined) return
    this.#jobs = last.#jobs
    this.#jobShare = last.#jobShare
    if (!last.isOverloaded(now)) return
    this.#calls = last.#calls
    this.#handlerMs = last.#handlerMs
    this.#deviationMs = last.#deviationMs
    this.#missedAt = last.#missedAt
    // Right after a miss, also keep the start rate: paced handlers start in groups, which can empty
    // a backlog although the overload continues. The open interval continues too, since the first
    // starts of a group alone would give a rate that is far too low.
    if (now - last.#missedAt > MIN_INTERVAL.ms) return
    this.#since = last.#since
    this.#intervalAt = last.#intervalAt
    this.#starts = last.#starts
    this.#msPerStart = last.#msPerStart
    this.#lastMsPerStart = last.#lastMsPerStart
  }

  isOverloaded(now: number): boolean {
    const jobsMs = this.#jobShare >= LONG_JOBS.minShare ? LONG_JOBS.overloadedDurations * this.#handlerMs : 0
    return now - this.#missedAt <= Math.max(OVERLOADED_MS, jobsMs)
  }

  /** Whether a request that arrives behind `waiting` calls has a chance, if its response leaves `delayMs` late. */
  admits({ arrivedAt, deadline }: Timed, waiting: number, delayMs = 0): boolean {
    const timeMs = deadline - arrivedAt
    if (this.#msPerStart === 0 || arrivedAt - this.#since < timeMs / 2) return true
    const handlerMs = Math.max(this.#handlerMs, this.#slowMs(timeMs, arrivedAt, delayMs))
    if (waiting * this.#msPerStart + handlerMs <= USABLE_SHARE * timeMs) return true
    this.onMissed(arrivedAt)
    return false
  }

  /**
   * Whether the first request should make way for the next. Under overload some request fails anyway,
   * so the one that might finish too late is not worth the risk.
   */
  isRisky(request: Timed, now: number, delayMs = 0): boolean {
    return now + this.#slowMs(request.deadline - request.arrivedAt, now, delayMs) >= expiryOf(request)
  }

  onMissed(now: number): void {
    this.#missedAt = now
  }

  onStarted(now: number): void {
    const elapsedMs = now - this.#intervalAt
    if (++this.#starts < MIN_INTERVAL.starts || elapsedMs < MIN_INTERVAL.ms) return
    const msPerStart = elapsedMs / this.#starts
    this.#msPerStart = Math.min(msPerStart, this.#lastMsPerStart)
    this.#lastMsPerStart = msPerStart
    this.#intervalAt = now
    this.#starts = 0
  }

  onFinished(elapsedMs: number): void {
    const weight = 1 / Math.min(AVERAGED_CALLS, ++this.#calls)
    this.#handlerMs += weight * (elapsedMs - this.#handlerMs)
    this.#deviationMs += weight * (Math.abs(elapsedMs - this.#handlerMs) - this.#deviationMs)
  }

  onJobFinished({ arrivedAt, deadline }: Timed, elapsedMs: number): void {
    this.onFinished(elapsedMs)
    this.#countJob(Math.min(1, elapsedMs / Math.max(1, deadline - arrivedAt)))
  }

  /** A running job has timed out. Without it, the averages would cover only the jobs that were short enough. */
  onJobCut({ arrivedAt, deadline }: Timed): void {
    this.#countJob(USABLE_SHARE)
    if (this.#isLongJob(deadline - arrivedAt)) this.onFinished(USABLE_SHARE * (deadline - arrivedAt))
  }

  #countJob(share: number): void {
    this.#jobShare += (share - this.#jobShare) / Math.min(LONG_JOBS.averagedJobs, ++this.#jobs)
  }

  /** The time that a slow call takes, or 0 without an overload. */
  #slowMs(timeMs: number, now: number, delayMs: number): number {
    if (!this.isOverloaded(now)) return 0
    const slowMs = Math.min(this.#handlerMs + 4 * this.#deviationMs + delayMs, timeMs / 2)
    if (!this.#isLongJob(timeMs)) return now - this.#missedAt <= OVERLOADED_MS ? slowMs : 0
    return Math.max(slowMs, Math.min(this.#handlerMs + 2 * this.#deviationMs, USABLE_SHARE * timeMs))
  }

  /** A timeout that the measured jobs would often miss belongs to another kind of job. */
  #isLongJob(timeMs: number): boolean {
    return this.#jobShare >= LONG_JOBS.minShare && this.#handlerMs + this.#deviationMs < timeMs
  }
}
