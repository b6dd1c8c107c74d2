/**
 * Shares the turns of the event loop between handlers and the rest of the process.
 *
 * Synchronous work is timed: in each turn, handlers get as much time as the other work of the last turn
 * has taken. Work after an `await` cannot be timed, so this class measures whole turns for `Pacing`.
 */

import { NEVER } from '../../util/time.ts'
import type { LinkEnvironment } from '../context.ts'
import { LONG_TURN_MS, Pacing } from './pacing.ts'

/** After handlers have run this long, an otherwise idle event loop gets a turn. */
export const TIME_SLICE_MS = 10
const MAX_SLICE_MS = 100

export class TurnBudget {
  readonly pacing = new Pacing()
  readonly #environment: LinkEnvironment
  readonly #onTurn: () => void
  #sliceMs = TIME_SLICE_MS
  /** Undefined until a handler is called in this turn. */
  #sliceEndsAt: number | undefined
  #lastStartAt = 0
  /** When the last turn ended. `NEVER` if no turn or timer is pending, since the thread may then be idle. */
  #measuredSince = NEVER
  /** Whether `onTurn` is running. */
  #isStarting = false
  #willTurn = false
  #wantsTurn = false
  #cancelTimer: (() => void) | undefined

  /** `onTurn` starts waiting handlers while `hasTime()` allows. */
  constructor(environment: LinkEnvironment, onTurn: () => void) {
    this.#environment = environment
    this.#onTurn = onTurn
  }

  /** How long a request and its response may wait for the ends of long turns, beyond the handler's own time. */
  get responseDelayMs(): number {
    return Math.max(2 * (this.#sliceMs - TIME_SLICE_MS), this.pacing.responseDelayMs)
  }

  /** Whether a handler may start. */
  hasTime(now: number): boolean {
    if (!this.pacing.admits(now)) return false
    // Calls that arrive during a long turn wait for its end, when `Pacing` evaluates it. If the
    // thread was idle before, some start at once, so that their I/O is done when the turn ends.
    const turnMs = this.#isStarting ? 0 : now - this.#measuredSince
    if (turnMs >= LONG_TURN_MS) return this.pacing.hasIdled && turnMs < LONG_TURN_MS + MAX_SLICE_MS
    // A slice that ran out between two calls may have been idle time, so grant a second one. Only
    // the second slice requests a turn, so most requests on a quiet thread need none.
    if (!this.#willTurn && now >= (this.#sliceEndsAt ?? NEVER)) {
      this.#sliceEndsAt = now + TIME_SLICE_MS
      this.requestTurn()
    }
    this.#sliceEndsAt ??= now + this.#sliceMs
    if (now >= this.#sliceEndsAt) return false
    this.#lastStartAt = now
    return true
  }

  /** A handler was called outside of a turn. If it has used up the slice, later calls wait for a turn. */
  onCalled(): void {
    if (!this.#willTurn && this.#environment.now() >= (this.#sliceEndsAt ?? NEVER)) this.requestTurn()
  }

  requestTurn(): void {
    this.#wantsTurn = true
    if (this.#willTurn) return
    this.#willTurn = true
    this.#environment.defer(this.#beginTurn)
    // Only microtasks run between these two deferred callbacks, so the time between them is the
    // work of handlers.
    if (this.#measuredSince < NEVER) this.#environment.defer(this.#afterMicrotasks)
  }

  /** Measures the following turns, if the pacing needs them. A timer fires late after a long turn. */
  watch(now: number): void {
    if (this.#cancelTimer !== undefined || !this.pacing.needsTurns(now)) return
    if (this.#measuredSince === NEVER) {
      this.#measuredSince = now
      this.pacing.forgetCalls(now)
    }
    this.#cancelTimer = this.#environment.timer(TIME_SLICE_MS, () => {
      this.#cancelTimer = undefined
      this.requestTurn()
    })
  }

  close(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = () => undefined
  }

  readonly #beginTurn = (): void => {
    const beganAt = this.#environment.now()
    const otherWorkMs = beganAt - Math.max(this.#measuredSince, this.#lastStartAt)
    this.#sliceMs = Math.max(TIME_SLICE_MS, Math.min(MAX_SLICE_MS, otherWorkMs))
    this.#sliceEndsAt = undefined
    this.pacing.onTurn(Math.max(0, beganAt - this.#measuredSince), beganAt)
    this.#wantsTurn = false
    this.#isStarting = true
    this.#onTurn()
    this.#isStarting = this.#willTurn = false
    const needsTurn = this.#wantsTurn || this.#sliceEndsAt !== undefined
    this.#measuredSince = this.#environment.now()
    this.watch(this.#measuredSince)
    // Request the next turn only now, so that the responses of this turn are written before it.
    if (needsTurn) this.requestTurn()
    else if (this.#cancelTimer === undefined) this.#measuredSince = NEVER
  }

  readonly #afterMicrotasks = (): void => {
    this.pacing.onContinued(this.#environment.now() - this.#measuredSince)
  }
}
