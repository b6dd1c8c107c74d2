/**
 * A queue that is sent in order, more slowly than it fills, ends up sending only requests whose time is
 * over. So once a request has failed after a long wait in it, similar ones make way for fresh ones.
 */

/**
 * How long requests are shed after such a failure. This harms neither a burst that fits in its
 * timeout, which has no failure, nor the requests after an overload, which do not wait long.
 */
const SHEDDING_MS = 1_000
const MAX_TOPICS = 1_024

interface Waiting {
  readonly topic: string
  readonly startedAt: number
  readonly deadline: number
}

export class LateRequests {
  readonly #misses = new Map<string, { readonly timeoutMs: number; readonly endsAt: number }>()

  get isEmpty(): boolean {
    return this.#misses.size === 0
  }

  /** `waitedUntil`: when the request left the queue. */
  onMissed({ topic, startedAt, deadline }: Waiting, waitedUntil: number, now: number): void {
    if (waitedUntil < (startedAt + deadline) / 2) return
    if (this.#misses.size >= MAX_TOPICS) this.#misses.clear()
    this.#misses.set(topic, { timeoutMs: deadline - startedAt, endsAt: now + SHEDDING_MS })
  }

  isLate({ topic, startedAt, deadline }: Waiting, now: number): boolean {
    const miss = this.#misses.get(topic)
    if (miss === undefined) return false
    if (now >= miss.endsAt) return !this.#misses.delete(topic)
    return deadline - startedAt <= 2 * miss.timeoutMs && now >= (startedAt + deadline) / 2
  }
}
