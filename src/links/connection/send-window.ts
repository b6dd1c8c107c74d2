/**
 * How much a link may have in flight. A small request waits behind all of it, so the window grows
 * beyond its initial size only as far as the path carries in two round trips.
 */
import { MAX_WINDOW_BYTES } from '../../mail/link-window.ts'
import { WINDOW_BYTES } from '../frames/protocol.ts'

/** On a shorter path the initial window carries over 200 MB/s, and a larger one only takes memory. */
const MIN_GROWTH_RTT_MS = 5

export class LinkSendWindow {
  /** The cost of all frames that were sent, and of those that the peer has read. */
  sent = 0
  confirmed = 0
  /** The shortest round trip, or 0 before the first. */
  rttMs = 0
  #bytes = WINDOW_BYTES
  #maxBytes = WINDOW_BYTES
  readonly #now: () => number
  /** The round trip that is being measured: it ends when `through` is confirmed. */
  #sample: { through: number; confirmed: number; startedAt: number } | undefined

  constructor(now: () => number) {
    this.#now = now
  }

  get room(): number {
    return this.#bytes - (this.sent - this.confirmed)
  }

  /** The peer has announced its window. */
  allow(bytes: number): void {
    this.#maxBytes = Math.max(WINDOW_BYTES, Math.min(MAX_WINDOW_BYTES, bytes))
  }

  onSent(cost: number): void {
    this.sent += cost
    if (cost > 0) this.#sample ??= { through: this.sent, confirmed: this.confirmed, startedAt: this.#now() }
  }

  onConfirmed(cost: number): void {
    this.confirmed += cost
    const sample = this.#sample
    if (sample === undefined || this.confirmed < sample.through) return
    this.#sample = undefined
    const elapsedMs = Math.max(Number.EPSILON, this.#now() - sample.startedAt)
    if (this.rttMs === 0 || elapsedMs < this.rttMs) this.rttMs = elapsedMs
    if (this.rttMs < MIN_GROWTH_RTT_MS) {
      this.#bytes = WINDOW_BYTES
      return
    }
    const bytesPerRtt = ((this.confirmed - sample.confirmed) / elapsedMs) * this.rttMs
    // Shrink slowly: a low sample may only mean that the application had little to send.
    const wanted = Math.max(2 * bytesPerRtt, 0.75 * this.#bytes)
    this.#bytes = Math.max(WINDOW_BYTES, Math.min(this.#maxBytes, wanted))
  }
}
