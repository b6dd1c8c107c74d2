/**
 * Small text is passed on as a string, since most handlers call `text()` or `json()`. If those of a link
 * read `payload` instead, the string is a detour. A few payloads decide the form of the next ones.
 */

const SAMPLED_PAYLOADS = 8
const PAYLOADS_PER_ROUND = 512

export class PayloadReads {
  /** The strings of this round whose bytes were read. */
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
