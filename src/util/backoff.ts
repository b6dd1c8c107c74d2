/** Exponential backoff: the delay before a retry doubles with each failure, up to a limit. */

/** The delay after this many earlier failures. */
export function backoffDelay(failures: number, minMs: number, maxMs: number): number {
  return Math.min(minMs * 2 ** failures, maxMs)
}

/**
 * Shortens a delay by up to half, so that clients that failed together do not retry together.
 * `random` is in the range from 0 to 1.
 */
export function withJitter(delayMs: number, random: number): number {
  return delayMs * (0.5 + random / 2)
}

/** Counts the failures of one operation. */
export class Backoff {
  readonly #minMs: number
  readonly #maxMs: number
  #failures = 0

  constructor(minMs: number, maxMs: number) {
    this.#minMs = minMs
    this.#maxMs = maxMs
  }

  /** Counts a failure. Returns the delay before the retry, with jitter. */
  next(random: number): number {
    return withJitter(backoffDelay(this.#failures++, this.#minMs, this.#maxMs), random)
  }

  reset(): void {
    this.#failures = 0
  }
}
