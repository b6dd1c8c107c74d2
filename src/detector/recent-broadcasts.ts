/**
 * Tells the first arrival of a broadcast from its duplicates. Gossip brings each one about eight
 * times. Only hashes are kept, so the answer can be wrong: it may decide when a message is read,
 * and never whether.
 */
import { hashOf } from '../util/bytes.ts'
import { MESSAGE, SERF } from '../wire/message-types.ts'

/** A newer broadcast takes the slot of an older one. */
const SLOTS = 64
/** Milliseconds in which the sends of a broadcast are used. Later the same bytes are said anew. */
const TTL_MS = 1_000

export class RecentBroadcasts {
  readonly #hashes = new Uint32Array(SLOTS)
  readonly #forgetAt = new Float64Array(SLOTS)

  /** Notes the message whose type byte is at `start`. Returns whether it has come before. */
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

/** Suspicions and questions are repeated by a sender that waits for an answer. */
function isNeededOnce(bytes: Uint8Array, start: number): boolean {
  if (bytes[start] !== MESSAGE.user) return bytes[start] === MESSAGE.alive || bytes[start] === MESSAGE.dead
  const type = bytes[start + 1]
  return type === SERF.userEvent || type === SERF.query || type === SERF.join || type === SERF.leave
}
