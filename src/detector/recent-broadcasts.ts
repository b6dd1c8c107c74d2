/**
 * Distinguishes the first arrival of a broadcast from its duplicates, of which there are about
 * seven. Only hashes are stored, so the result can be wrong: it may delay a message, but must never
 * drop one.
 */
import { hashOf } from '../util/bytes.ts'
import { MESSAGE, SERF } from '../wire/message-types.ts'

/** A newer broadcast takes the slot of an older one. */
const SLOTS = 64
/** A broadcast's retransmissions end within this time. Later, the same bytes are a new message. */
const TTL_MS = 1_000

export class DuplicateFilter {
  readonly #hashes = new Uint32Array(SLOTS)
  readonly #forgetAt = new Float64Array(SLOTS)

  /** Records the message whose type byte is at `start`, and returns whether it was seen before. */
  isDuplicate(bytes: Uint8Array, start: number, end: number, now: number): boolean {
    if (!isNeededOnce(bytes, start)) return false
    const hash = hashOf(0, bytes, start, end)
    const slot = hash % SLOTS
    if (this.#hashes[slot] === hash && now < this.#forgetAt[slot]) return true
    this.#hashes[slot] = hash
    this.#forgetAt[slot] = now + TTL_MS
    return false
  }
}

/** Suspicions and requests are repeated by a sender that is waiting for a response. */
function isNeededOnce(bytes: Uint8Array, start: number): boolean {
  if (bytes[start] !== MESSAGE.user) return bytes[start] === MESSAGE.alive || bytes[start] === MESSAGE.dead
  const type = bytes[start + 1]
  return type === SERF.userEvent || type === SERF.query || type === SERF.join || type === SERF.leave
}
