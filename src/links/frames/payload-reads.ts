/**
 * Small text payloads are decoded to strings on arrival, since most handlers call `text()` or
 * `json()`. That is wasted if a link's handlers read `payload` instead. So the first few payloads
 * of each round are a sample, which decides the form of the rest.
 */

const SAMPLED_PAYLOADS = 8
const PAYLOADS_PER_ROUND = 512

export class PayloadReads {
  /** How many payloads of this round were decoded in vain: they were binary, or were then read as bytes. */
  asBytes = 0
  #payloads = 0
  #prefersText = true

  /** Call this once for each payload that looks like text. */
  takesText(): boolean {
    if (this.#payloads === PAYLOADS_PER_ROUND) this.#payloads = this.asBytes = 0
    if (this.#payloads++ < SAMPLED_PAYLOADS) this.#prefersText = true
    else if (2 * this.asBytes > this.#payloads) this.#prefersText = false
    return this.#prefersText
  }
}
