/**
 * The timing of every retry of a join. The options set the limits of each schedule:
 *
 *     target                  first delay          longest delay                owner
 *     a busy seed             200 ms               1.6 s                        seed-dialer.ts
 *     the seeds               rejoin.minInterval   rejoin.maxInterval, or 5 s   rejoin.ts
 *     a random failed member  reconnectInterval    the same, no jitter          reconnect.ts
 *
 * Nothing is due while an attempt is in flight, or after this member has begun to leave.
 */
import type { Clock } from '../../mail/actor.ts'
import type { LocalNode } from '../../mail/local-node.ts'
import { Backoff } from '../../util/backoff.ts'
import type { Random } from '../../util/random.ts'

export interface RetryContext {
  readonly clock: Clock
  readonly self: Pick<LocalNode, 'phase'>
  readonly random: Random
}

export class RetrySchedule {
  readonly #context: RetryContext
  readonly #backoff: Backoff
  #dueAt = Number.POSITIVE_INFINITY
  isInFlight = false

  constructor(context: RetryContext, minDelayMs: number, maxDelayMs = minDelayMs) {
    this.#context = context
    this.#backoff = new Backoff(minDelayMs, maxDelayMs)
  }

  get dueAt(): number {
    return this.isInFlight || this.#context.self.phase !== 'alive' ? Number.POSITIVE_INFINITY : this.#dueAt
  }

  get isDue(): boolean {
    return this.#context.clock.now >= this.dueAt
  }

  /** Schedules the next attempt. `Infinity` schedules none. */
  retryAfter(delayMs: number): void {
    this.#dueAt = this.#context.clock.now + delayMs
  }

  /** Schedules the next attempt after a delay that doubles with each call. */
  backOff(): void {
    this.retryAfter(this.#backoff.next(this.#context.random.next()))
  }

  resetBackoff(): void {
    this.#backoff.reset()
  }
}
