/** Limits by rate. The caller passes the time. */

/** Allows a burst of `burst` tokens, and refills `perSecond` tokens per second. */
export class TokenBucket {
  readonly #burst: number
  readonly #perSecond: number
  #left: number
  #filledAt: number

  /** The bucket is full at `now`, in milliseconds. */
  constructor(burst: number, perSecond: number, now = 0) {
    this.#burst = burst
    this.#perSecond = perSecond
    this.#left = burst
    this.#filledAt = now
  }

  /** Takes one token. Returns false if there is none. */
  take(now: number): boolean {
    const since = Math.max(0, now - this.#filledAt)
    this.#left = Math.min(this.#burst, this.#left + (since * this.#perSecond) / 1_000)
    this.#filledAt = now
    if (this.#left < 1) return false
    this.#left -= 1
    return true
  }

  /** The time of the next token, as of the last `take`. */
  get nextAt(): number {
    const missing = Math.max(0, 1 - this.#left)
    return this.#filledAt + Math.ceil((missing * 1_000) / this.#perSecond)
  }
}

/** Allows one event per key and period. */
export class Throttle<Key> {
  readonly #period: number
  readonly #maxKeys: number
  /** The last time of each key, oldest first. */
  readonly #lastAt = new Map<Key, number>()

  /**
   * `period` is in milliseconds. Beyond `maxKeys`, the oldest key is evicted and no longer
   * throttled.
   */
  constructor(period: number, maxKeys: number) {
    this.#period = period
    this.#maxKeys = maxKeys
  }

  /** Whether the key's period has elapsed. If so, a new period starts. */
  allows(key: Key, now: number): boolean {
    const last = this.#lastAt.get(key)
    if (last !== undefined && now - last < this.#period) return false
    this.#lastAt.delete(key)
    this.#lastAt.set(key, now)
    for (const [oldest, at] of this.#lastAt) {
      if (this.#lastAt.size <= this.#maxKeys && now - at < this.#period) break
      this.#lastAt.delete(oldest)
    }
    return true
  }
}
