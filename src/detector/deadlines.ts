/**
 * A FIFO queue of timeouts of equal length.
 *
 * A timer fires late if the thread was busy, and the ack may then already be in the socket. A
 * deadline therefore expires at the second wake after its time, and the socket is read in between.
 *
 *     time is up --> wake --> socket is read --> ack: cancelled
 *                                            '-> wake: expired
 */
import type { Clock, TimedComponent } from '../mail/actor.ts'

export class DeadlineQueue implements TimedComponent {
  readonly #clock: Clock
  readonly #length: number
  readonly #running = new Map<number, { endsAt: number; onEnd: () => void }>()
  /** The time of the last wake. Deadlines before it have been seen once. */
  #noticedUntil = Number.NEGATIVE_INFINITY

  /** `length` in milliseconds. */
  constructor(clock: Clock, length: number) {
    this.#clock = clock
    this.#length = length
  }

  start(key: number, onEnd: () => void): void {
    this.#running.set(key, { endsAt: this.#clock.now + this.#length, onEnd })
  }

  cancel(key: number): void {
    this.#running.delete(key)
  }

  get wakeAt(): number {
    if (this.#running.size === 0) return Number.POSITIVE_INFINITY
    const [first] = this.#running.values()
    return first.endsAt
  }

  wake(): void {
    for (const [key, { endsAt, onEnd }] of this.#running) {
      if (endsAt > this.#noticedUntil) break
      this.#running.delete(key)
      onEnd()
    }
    this.#noticedUntil = this.#clock.now
  }
}
