/**
 * The decoded members of a peer's state, as offsets and numbers in columns. Merging takes two or
 * three passes over a state, and this avoids decoding it each time.
 */
import type { Claim } from './claim.ts'

const FIELDS_PER_CLAIM = 12
/**
 * The shortest accepted member: six versions and their key. This keeps a short message from
 * reserving memory for many members.
 */
const MIN_CLAIM_BYTES = 12
const OTHER_STATE = 255

export class ClaimList {
  readonly #bytes: Uint8Array
  readonly #numbers: Uint32Array
  /** By index: the bytes of the few claims that had to be copied out of the state. */
  readonly #copies = new Map<number, Uint8Array>()
  #length = 0
  /** Bytes of all names, addresses and tags. */
  recordBytes = 0

  constructor(bytes: Uint8Array, members: number) {
    this.#bytes = bytes
    this.#numbers = new Uint32Array(
      FIELDS_PER_CLAIM * Math.min(members, Math.ceil(bytes.length / MIN_CLAIM_BYTES)),
    )
  }

  get length(): number {
    return this.#length
  }

  add(claim: Claim): void {
    const numbers = this.#numbers
    const at = this.#length * FIELDS_PER_CLAIM
    numbers[at] = claim.incarnation
    numbers[at + 1] = claim.state >= 0 && claim.state < OTHER_STATE ? claim.state : OTHER_STATE
    numbers[at + 2] = claim.port
    numbers[at + 3] = claim.nodeStart
    numbers[at + 4] = claim.nodeEnd
    numbers[at + 5] = claim.addressStart
    numbers[at + 6] = claim.addressEnd
    numbers[at + 7] = claim.metaStart
    numbers[at + 8] = claim.metaEnd
    numbers[at + 9] = claim.versionsStart
    numbers[at + 10] = claim.versionsEnd
    numbers[at + 11] = claim.stampAt
    if (claim.bytes !== this.#bytes) this.#copies.set(this.#length, claim.bytes)
    this.#length += 1
    this.recordBytes +=
      claim.nodeEnd -
      claim.nodeStart +
      claim.addressEnd -
      claim.addressStart +
      claim.metaEnd -
      claim.metaStart
  }

  /** Fills a claim with the one at an index. */
  read(index: number, claim: Claim): void {
    const numbers = this.#numbers
    const at = index * FIELDS_PER_CLAIM
    claim.bytes = this.#copies.size === 0 ? this.#bytes : (this.#copies.get(index) ?? this.#bytes)
    claim.incarnation = numbers[at]
    claim.state = numbers[at + 1]
    claim.port = numbers[at + 2]
    claim.nodeStart = numbers[at + 3]
    claim.nodeEnd = numbers[at + 4]
    claim.addressStart = numbers[at + 5]
    claim.addressEnd = numbers[at + 6]
    claim.metaStart = numbers[at + 7]
    claim.metaEnd = numbers[at + 8]
    claim.versionsStart = numbers[at + 9]
    claim.versionsEnd = numbers[at + 10]
    claim.stampAt = numbers[at + 11]
    claim.isEntry = true
  }
}
