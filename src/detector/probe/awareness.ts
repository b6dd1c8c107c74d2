/**
 * This node's health score, from the Lifeguard paper. It is never sent. 0 is healthy. Each point
 * makes a probe wait one more interval, so that a slow node is slower to suspect others.
 *
 *     +1  this node had to refute a suspicion, or woke far too late
 *     +1  a probe failed, and no relay was able to send a nack
 *     +n  a probe failed, and n expected nacks did not arrive: the fault may be local
 *     -1  a probe succeeded
 */
export class Awareness {
  readonly #worst: number
  #score = 0

  /** `multiplier` is the option `awarenessMaxMultiplier`. The score stays below it. */
  constructor(multiplier: number) {
    this.#worst = Math.max(0, multiplier - 1)
  }

  get score(): number {
    return this.#score
  }

  change(by: number): void {
    this.#score = Math.min(this.#worst, Math.max(0, this.#score + by))
  }
}
