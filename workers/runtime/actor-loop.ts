/**
 * Runs an actor in a real thread: it hands over mail with the time of the turn, and sets one timer
 * for the actor's next deadline.
 *
 * A timer may fire up to 1.5 ms early, so the loop looks at the clock again. It may also fire late,
 * while the answer that meets the deadline waits in a socket. So a deadline that has passed is
 * served by `setImmediate`, after sockets and mailboxes were read once.
 */
import type { Actor } from '../../src/actors/actor.ts'
import type { Cause, LoopMetrics } from './loop-metrics.ts'
import { clearImmediate, clearTimeout, performance, setImmediate, setTimeout } from './timers.ts'

/**
 * A timer is replaced by a later one if it would ring so many milliseconds early, and not before so
 * many from now. To wake a thread for nothing costs more than a new timer. In a flood of messages,
 * whose deadlines are near, each turn would need a new timer.
 */
const TIMER_SLACK_MS = 50
/** Longest delay of a timer in Node, in milliseconds. */
const MAX_TIMER_MS = 0x7fff_ffff

export class ActorLoop<Mail extends Cause> {
  readonly #actor: Actor<Mail>
  readonly #crashed: (error: unknown) => void
  readonly #loopMetrics: LoopMetrics | undefined
  #timer: NodeJS.Timeout | undefined
  #timerAt = Number.POSITIVE_INFINITY
  #immediate: NodeJS.Immediate | undefined
  #isStopped = false

  /** `crashed` is called once if the actor throws. No turn follows. */
  constructor(actor: Actor<Mail>, crashed: (error: unknown) => void, loopMetrics?: LoopMetrics) {
    this.#loopMetrics = loopMetrics
    this.#actor = actor
    this.#crashed = crashed
  }

  /** Whether the loop was stopped, or the actor threw. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Runs one turn for one mail. Not to be called inside a turn. */
  receive(mail: Mail): void {
    if (this.#isStopped) return
    const startedAt = performance.now()
    try {
      this.#actor.receive(mail, startedAt)
    } catch (error) {
      this.#crash(error)
      return
    }
    this.#loopMetrics?.turn(startedAt, performance.now(), mail)
    this.#schedule()
  }

  /** Ends the loop. No turn follows. */
  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
    clearImmediate(this.#immediate)
  }

  #wake(): void {
    if (this.#isStopped) return
    const startedAt = performance.now()
    try {
      this.#actor.wake(startedAt)
    } catch (error) {
      this.#crash(error)
      return
    }
    this.#loopMetrics?.turn(startedAt, performance.now())
    this.#schedule()
  }

  #crash(error: unknown): void {
    this.stop()
    this.#crashed(error)
  }

  #schedule(): void {
    const { wakeAt } = this.#actor
    if (this.#immediate !== undefined) return
    const now = performance.now()
    // A timer that fires early does no harm, since the loop looks again.
    if (
      wakeAt >= this.#timerAt &&
      !(wakeAt > this.#timerAt + TIMER_SLACK_MS && this.#timerAt > now + TIMER_SLACK_MS)
    )
      return
    const wait = wakeAt - now
    if (wait <= 0) {
      this.#immediate = setImmediate(() => {
        this.#immediate = undefined
        this.#wake()
      })
      return
    }
    clearTimeout(this.#timer)
    this.#timerAt = wakeAt
    this.#timer = setTimeout(() => this.#onTimer(), Math.min(Math.ceil(wait), MAX_TIMER_MS))
  }

  #onTimer(): void {
    const now = performance.now()
    this.#loopMetrics?.timerFired(now - this.#timerAt)
    this.#timerAt = Number.POSITIVE_INFINITY
    if (now >= this.#actor.wakeAt) this.#wake()
    else this.#schedule()
  }
}
