/**
 * Detects an inbound link that its sender has given up, although the end of the connection has never
 * arrived. A blocked sender is silent too and must keep its link, so only a suspect is closed soon.
 */
import { WINDOW_BYTES } from '../frames/protocol.ts'

/** A link that is silent for 30 s must respond within 5 minutes. */
const TICKS = { silent: 60, toRespond: 600 } as const
/** The same for a sender that has left or dialled again: 1 s and 5 s. */
const SUSPECT_TICKS = { silent: 2, toRespond: 10 } as const
/** A challenge waits behind unread responses, which get the time of 32 kbit/s. */
const MIN_BYTES_PER_TICK = 2_048

export interface CheckedLink {
  /** What the sender has not confirmed. */
  unreadBytes(): number
  /** Sends a frame that every version responds to. */
  challenge(): void
}

export class AbandonCheck {
  readonly #link: CheckedLink
  /** Until the sender must respond. */
  #ticksLeft = Number.POSITIVE_INFINITY

  constructor(link: CheckedLink) {
    this.#link = link
  }

  get isAbandoned(): boolean {
    return this.#ticksLeft <= 0
  }

  /** The ticks until it has work. 0 while it waits for a response. */
  restTicks(silentTicks: number): number {
    return Number.isFinite(this.#ticksLeft) ? 0 : TICKS.silent + 1 - silentTicks
  }

  onBytes(): void {
    this.#ticksLeft = Number.POSITIVE_INFINITY
  }

  onRedialled(): void {
    this.#challenge(SUSPECT_TICKS.toRespond)
  }

  tick(silentTicks: number, hasSenderLeft: boolean): void {
    const { silent, toRespond } = hasSenderLeft ? SUSPECT_TICKS : TICKS
    this.#ticksLeft -= 1
    if (silentTicks > silent) this.#challenge(toRespond)
  }

  #challenge(ticks: number): void {
    // A sender confirms after a quarter of the window without being asked.
    const unread = Math.min(WINDOW_BYTES / 4, this.#link.unreadBytes())
    const ticksLeft = ticks + Math.floor(unread / MIN_BYTES_PER_TICK)
    if (ticksLeft >= this.#ticksLeft) return
    this.#ticksLeft = ticksLeft
    this.#link.challenge()
  }
}
