/** The logger of a store, and the warnings about its outages. */
import type { Logger } from '../../options/options.ts'
import { warn } from '../../system/event-loop.ts'
import { SafeLogger } from '../../util/safe-logger.ts'
import { TIMERS } from './clock.ts'

/** Log lines quote servers and the application's errors, so this logger escapes them. */
export function storeLogger(logger: Logger | undefined): Logger | undefined {
  return logger && new SafeLogger(logger, () => TIMERS.now())
}

const REPORT_INTERVAL_MS = 60_000
/** A request without a response is reported after this time, since its timeout can be much longer. */
const MAX_SILENCE_SECONDS = 3
/** Without a logger, failures cause a warning only once they have recurred for this long. */
const MIN_OUTAGE_MS = 2_000
/** Failures that are further apart belong to different outages. */
const MAX_FAILURE_GAP_MS = 15_000

/**
 * Reports an outage once a minute. A mistake in the configuration often looks like one, so without
 * a logger it becomes a process warning.
 */
export class Outages {
  readonly #logger: Logger | undefined
  #firstFailureAt = 0
  #lastFailureAt = Number.NEGATIVE_INFINITY
  /** Rate-limited separately, so that a report of silence does not hide the error that follows it. */
  readonly #reportedAt = {
    silence: Number.NEGATIVE_INFINITY,
    failure: Number.NEGATIVE_INFINITY,
    overload: Number.NEGATIVE_INFINITY,
    damage: Number.NEGATIVE_INFINITY,
  }
  /** Whether an outage was reported and its end was not. */
  #isReported = false

  constructor(logger: Logger | undefined) {
    this.#logger = logger
  }

  /** Settles like the request, and reports if that takes long. */
  watch<Value>(peer: string, request: Promise<Value>): Promise<Value> {
    const report = () => this.#report('silence', `${peer} has not responded for ${MAX_SILENCE_SECONDS} s`)
    return request.finally(TIMERS.start(MAX_SILENCE_SECONDS * 1_000, report))
  }

  /** A success between failures does not end an outage: a store can serve reads and fail all writes. */
  recordFailure(message: string): void {
    const now = TIMERS.now()
    if (now - this.#lastFailureAt > MAX_FAILURE_GAP_MS) this.#firstFailureAt = now
    this.#lastFailureAt = now
    if (this.#logger !== undefined || now - this.#firstFailureAt >= MIN_OUTAGE_MS)
      this.#report('failure', message)
  }

  recordSuccess(message: string): void {
    if (this.#isReported) this.#logger?.info(message)
    this.#isReported = false
  }

  recordOverload(message: string): void {
    this.#report('overload', message)
  }

  /** A failure that an operator may have to repair. A request that succeeds does not show its end. */
  recordDamage(message: string): void {
    this.#report('damage', message)
  }

  #report(kind: 'silence' | 'failure' | 'overload' | 'damage', message: string): void {
    if (TIMERS.now() - this.#reportedAt[kind] < REPORT_INTERVAL_MS) return
    this.#reportedAt[kind] = TIMERS.now()
    if (kind === 'silence' || kind === 'failure') this.#isReported = true
    warn(undefined, message, this.#logger)
  }
}
