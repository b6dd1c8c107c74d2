/**
 * Serf messages for a single address: query responses, and messages that this node relays for
 * another member (`Serf.relayResponse`). Each is sent in its own packet, without broadcasts.
 *
 * Every member relays for any sender, so relaying is limited: one packet out per packet in, to a
 * unicast address, and at most 1,000 a second.
 */
import { PacketTooLarge } from '../../errors/errors.ts'
import { maxDirectMessageBytes } from '../../options/encryption.ts'
import { TokenBucket } from '../../util/rate-limits.ts'
import { formatIp, isUnicast } from '../../wire/address.ts'
import { MESSAGE, SERF } from '../../wire/message-types.ts'
import { exposesKey } from '../../wire/messages/key-messages.ts'
import { RelayCursor, readRelay } from '../../wire/messages/queries.ts'
import type { GossipContext } from '../context.ts'

/** Also the burst size. Further relays are dropped and counted. */
const MAX_RELAYS_PER_SECOND = 1_000

export class DirectMessages {
  /** Messages from this node to itself. They are routed at the end of the turn. */
  readonly toSelf: Uint8Array[] = []
  readonly #context: GossipContext
  readonly #maxBytes: number
  readonly #cursor = new RelayCursor()
  readonly #relays = new TokenBucket(MAX_RELAYS_PER_SECOND, MAX_RELAYS_PER_SECOND)

  constructor(context: GossipContext) {
    this.#context = context
    this.#maxBytes = maxDirectMessageBytes(context.settings)
  }

  /**
   * Sends a message that includes memberlist's type byte. If it does not fit in a packet, it is
   * dropped and counted, and the error is returned.
   */
  send(ip: string, port: number, message: Uint8Array): PacketTooLarge | undefined {
    const { counters, outbox, self, framing } = this.#context
    if (message.length > this.#maxBytes) {
      counters.add('drop.direct-too-large')
      return new PacketTooLarge(message.length, this.#maxBytes)
    }
    counters.observe('serf.msgs.sent', message.length - 1)
    if (ip === self.ip && port === self.port) {
      this.toSelf.push(message)
      return undefined
    }
    if (exposesKey(message, framing)) {
      counters.add('drop.unencrypted-key')
      return undefined
    }
    // The receiver's version may be unknown, so omit the checksum, which every version accepts.
    outbox.addPlainPacket(ip, port, message)
    outbox.sendPackets()
    return undefined
  }

  /** Sends a message to several addresses. Does nothing if the message is undefined. */
  sendToAll(addresses: readonly { ip: string; port: number }[], message: Uint8Array | undefined): void {
    if (message === undefined) return
    for (const { ip, port } of addresses) this.send(ip, port, message)
  }

  /**
   * Forwards the message inside a relay. memberlist's type byte is at `start`, followed by Serf's.
   */
  relay(bytes: Uint8Array, start: number, end: number): void {
    const { counters, self, settings, clock } = this.#context
    const cursor = this.#cursor
    if (!readRelay(cursor, bytes, start + 2, end) || cursor.innerStart >= end) {
      counters.add('drop.relay')
      return
    }
    const ip = formatIp(bytes, cursor.addressStart, cursor.addressEnd)
    const isToSelf = ip === self.ip && cursor.port === self.port
    // A relay message that is nested in one for this node is dropped, or one packet would be
    // handled once per layer.
    const isNested = isToSelf && bytes[cursor.innerStart] === SERF.relay
    if (cursor.port === 0 || !isUnicast(ip) || isNested) {
      counters.add('drop.relay-destination')
      return
    }
    if (settings.requireNodeNames && cursor.nameStart === cursor.nameEnd) {
      counters.add('drop.nameless')
      return
    }
    if (!this.#relays.take(clock.now)) {
      counters.add('drop.relay-rate')
      return
    }
    counters.add('folkmoot.relayed')
    const message = new Uint8Array(1 + end - cursor.innerStart)
    message[0] = MESSAGE.user
    message.set(bytes.subarray(cursor.innerStart, end), 1)
    this.send(ip, cursor.port, message)
  }
}
