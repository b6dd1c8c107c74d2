/**
 * Tells a store that is far away, or waits for its disk, from one that is at the limit of its
 * throughput. The first returns a burst of requests as a burst. The second returns them one by one, and
 * further requests would only queue there until they time out.
 */

/** Responses are counted in windows of this fraction of their timeout. */
const WINDOW_TIMEOUT_FRACTION = 1 / 16
/** A rate holds for this many timeouts, which includes the next renewal. */
const MEMORY_TIMEOUTS = 2

export class SlowResponses {
  #window = { endsAt: Number.NEGATIVE_INFINITY, followers: 0 }
  #peak = { endsAt: Number.NEGATIVE_INFINITY, perMs: 0 }

  add(now: number, timeoutMs: number): void {
    const windowMs = timeoutMs * WINDOW_TIMEOUT_FRACTION
    if (now < this.#window.endsAt) this.#window.followers += 1
    else this.#window = { endsAt: now + windowMs, followers: 0 }
    const perMs = this.#window.followers / windowMs
    if (perMs >= this.peakPerMs(now)) this.#peak = { endsAt: now + MEMORY_TIMEOUTS * timeoutMs, perMs }
  }

  /** The highest recent rate. It is 0 while the store is fast or silent. */
  peakPerMs(now: number): number {
    return now < this.#peak.endsAt ? this.#peak.perMs : 0
  }
}
