/**
 * Copies of the broadcasts of the last gossip tick, which the next pings and acks carry. Unlike in
 * memberlist, they do not count towards the retransmit limit, so gossip needs no report about them.
 */
import type { Clock } from '../mail/actor.ts'
import { eachMessage } from '../mail/message-batches.ts'
import { COMPOUND } from '../wire/framing/framing.ts'
import { makeCompound } from '../wire/framing/packet.ts'

/** The number of packets that carry the copies. */
const MAX_PACKETS = 2
/**
 * A member without live peers sends no pings. Its copies must not reach the next one that joins.
 */
const MAX_AGE_MS = 1_000

export class Piggyback {
  readonly #clock: Clock
  #broadcasts: Uint8Array[] = []
  #packetsLeft = 0
  #expiresAt = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Replaces the copies with the broadcasts of a `piggyback` mail. */
  replace(packed: Uint8Array): void {
    this.#broadcasts = []
    eachMessage(packed, (bytes, start, end) => this.#broadcasts.push(bytes.subarray(start, end)))
    this.#packetsLeft = MAX_PACKETS
    this.#expiresAt = this.#clock.now + MAX_AGE_MS
  }

  /**
   * Returns the message alone, or a compound that begins with it and has as many broadcasts as fit.
   * `room` is that of `compoundRoom`.
   */
  addTo(message: Uint8Array, room: number): Uint8Array {
    if (this.#packetsLeft === 0 || this.#clock.now > this.#expiresAt) return message
    this.#packetsLeft -= 1
    let free = room - COMPOUND.perPart - message.length
    const parts = [message]
    for (const broadcast of this.#broadcasts) {
      const length = COMPOUND.perPart + broadcast.length
      if (length > free || parts.length === COMPOUND.maxParts) continue
      free -= length
      parts.push(broadcast)
    }
    return parts.length === 1 ? message : makeCompound(parts)
  }
}
