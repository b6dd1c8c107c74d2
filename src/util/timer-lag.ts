/**
 * How late the recent turns of an actor were. On a saturated machine responses are late too, and each
 * retry or suspicion adds to the load. So a late member waits longer, and sends less: see `stress.ts`.
 */

/** Timers are this late on an idle machine too. */
const IGNORED_DELAY_MS = 50
const HALF_LIFE_MS = 2_000
/** A request and its response wait for a turn on each side, and the other side may be twice as late. */
const SLACK_FACTOR = 4
/** Without a limit, a saturated member would detect no failure. */
const MAX_SLACK_INTERVALS = 5
/** The load of needless suspicions grows with the square of the members. Up to this size, so does the limit. */
const FULL_SLACK_MEMBERS = 100

export class TimerLag {
  readonly #clock: { readonly now: number }
  readonly #maxSlackMs: number
  readonly #countMembers: () => number
  #worstSlackMs = 0
  #worstAt = 0

  constructor(clock: { readonly now: number }, probeInterval: number, countMembers: () => number) {
    this.#countMembers = countMembers
    this.#clock = clock
    this.#maxSlackMs = MAX_SLACK_INTERVALS * probeInterval
  }

  get isLate(): boolean {
    return this.slackMs > 0
  }

  /** The additional time that a round trip may take now. 0 for a punctual actor. */
  get slackMs(): number {
    if (this.#worstSlackMs === 0) return 0
    const slackMs = this.#worstSlackMs * 2 ** ((this.#worstAt - this.#clock.now) / HALF_LIFE_MS)
    if (slackMs >= SLACK_FACTOR * IGNORED_DELAY_MS) return slackMs
    this.#worstSlackMs = 0
    return 0
  }

  /** The part of it that probes and checks get. In a small cluster, a late report costs more than a suspicion. */
  get detectionSlackMs(): number {
    return Math.min(this.slackMs, this.#maxSlackMs * (this.#countMembers() / FULL_SLACK_MEMBERS) ** 2)
  }

  /** The current turn has begun, or an ack has arrived, this long after its deadline. */
  addDelay(delayMs: number): void {
    if (!(delayMs > IGNORED_DELAY_MS)) return
    this.#worstSlackMs = Math.min(this.#maxSlackMs, Math.max(SLACK_FACTOR * delayMs, this.slackMs))
    this.#worstAt = this.#clock.now
  }
}
