/**
 * The `deadline` frame tells a receiver when the callers of the following requests give up.
 *
 *     number: the milliseconds that are left, or 0 without a deadline | payload: u32 the sender's clock
 *
 * The clocks need not agree. The receiver compares a frame's delay with the shortest recent one, and so
 * notices the time that a request has spent in sockets while its thread was busy.
 */
import { encodeFrame, FRAME, type Frame } from './protocol.ts'

const NONE = Number.POSITIVE_INFINITY
const MAX_TIME_LEFT_MS = 2 ** 31
/** A request reuses the last frame if its deadline is later by at most this share of its remaining time. */
const TOLERANCE = 0.01
const CLOCK_BYTES = 4

/** The deadline of each unanswered request, by its `message.signal`. A request with that signal inherits it. */
export const signalDeadlines = new WeakMap<AbortSignal, number>()

export class DeadlineWriter {
  #deadline = NONE

  /** Returns the frame that must precede a request, unless the last one still fits. */
  frameFor(deadline: number, now: number, rttMs: number): Buffer | undefined {
    const leftMs = deadline - now
    const wanted = leftMs > MAX_TIME_LEFT_MS ? NONE : deadline
    const excessMs = wanted - this.#deadline
    if (wanted === this.#deadline || (excessMs > 0 && excessMs < NONE && excessMs <= TOLERANCE * leftMs))
      return undefined
    this.#deadline = wanted
    // Subtract the round trip, but at most a quarter of the time: a link's first measurement can
    // include time in which the peer was blocked.
    const usableMs = wanted === NONE ? 0 : Math.max(1, Math.ceil(leftMs - Math.min(rttMs, leftMs / 4)))
    const clock = Buffer.allocUnsafe(CLOCK_BYTES)
    clock.writeUInt32BE(Math.floor(now) >>> 0)
    return encodeFrame(FRAME.deadline, usableMs, '', clock, CLOCK_BYTES, Buffer.allocUnsafe)
  }
}

export class DeadlineReader {
  /** Of the next request, by the clock of this process. */
  deadline = NONE
  /**
   * The difference between the two clocks at the first frame. Later differences are relative to it,
   * since the sender's 32-bit clock wraps.
   */
  #base: number | undefined
  /**
   * The smallest clock difference in this tick and in the previous one. Older values are dropped,
   * since clocks drift and pause.
   */
  #least = NONE
  #lastLeast = NONE

  read({ number, payload }: Pick<Frame, 'number' | 'payload'>, now: number): void {
    this.deadline = NONE
    if (number === 0 || payload.length < CLOCK_BYTES) return
    const difference =
      Math.floor(now) - ((payload[0] << 24) | (payload[1] << 16) | (payload[2] << 8) | payload[3])
    this.#base ??= difference
    const offset = (difference - this.#base) | 0
    this.#least = Math.min(this.#least, offset)
    // Each clock is rounded to a millisecond.
    this.deadline = now + number - Math.max(0, offset - Math.min(this.#least, this.#lastLeast) - 1)
  }

  tick(): void {
    this.#lastLeast = this.#least
    this.#least = NONE
  }
}
