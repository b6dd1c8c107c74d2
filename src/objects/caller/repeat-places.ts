/**
 * Limits how many calls are repeated while their keys wait for a silent holder. Thousands of attempts a second
 * would slow down the calls of all other keys. The calls without a place wait here, in their order, until a call
 * with a place has ended or the view has changed. The limits of the caller on calls and bytes bound their number.
 */
import type { Clock } from '../../cluster/messaging/object-hooks.ts'
import { untilAborted } from '../../util/abort-signals.ts'
import { deferred } from '../../util/deferred.ts'

export const MAX_REPEAT_PLACES = 100
/** A call can have an infinite timeout, unlike a timer. It is then repeated once in this time. */
const MAX_WAIT_MS = 60_000

export class RepeatPlaces<Call> {
  readonly #clock: Pick<Clock, 'timer'>
  readonly #placed = new Set<Call>()
  /** Each function ends the wait of its call. */
  readonly #waiting = new Map<Call, () => void>()

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock
  }

  /** Returns whether the call has a place now. */
  take(call: Call): boolean {
    if (this.#placed.size < MAX_REPEAT_PLACES) this.#placed.add(call)
    return this.#placed.has(call)
  }

  /** Resolves when the call may be repeated, and at the latest after this time. */
  wait(call: Call, milliseconds: number, signal: AbortSignal | undefined): Promise<void> {
    const { promise, resolve } = deferred()
    const end = (): void => {
      cancelTimer()
      this.#waiting.delete(call)
      resolve()
    }
    const cancelTimer = this.#clock.timer(Math.min(milliseconds, MAX_WAIT_MS), end)
    this.#waiting.set(call, end)
    return untilAborted(promise, signal, end)
  }

  /** The response to a call with a place shows that keys have opened, so all others are repeated. */
  onResponse(call: Call): void {
    if (this.#placed.delete(call)) this.repeatAll()
  }

  repeatAll(): void {
    for (const repeat of [...this.#waiting.values()]) repeat()
  }

  /** Passes its place on. At a shutdown, that ends one call after the other. */
  onEnded(call: Call): void {
    if (!this.#placed.delete(call)) return
    for (const [next, repeat] of this.#waiting) {
      this.#placed.add(next)
      return repeat()
    }
  }
}
