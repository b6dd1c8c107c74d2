/**
 * Encrypts, counts and sends all packets of this node. As in memberlist, broadcasts are piggybacked
 * on pings and acks.
 */

import type { Clock } from '../mail/actor.ts'
import type { Counters } from '../util/counters.ts'
import { isUnicast } from '../wire/address.ts'
import type { Checksum, Framing } from '../wire/framing/framing.ts'
import { compoundRoom, labelBytes, maxMessageBytes } from '../wire/framing/framing.ts'
import { writePacket } from '../wire/framing/packet.ts'
import type { DetectorEnvironment } from './environment.ts'
import { Piggyback } from './piggyback.ts'

/**
 * Packets of this size pass almost any network: IPv6 requires an MTU of 1,280 bytes, and two nested
 * tunnels take at most 200 of them. Piggybacked broadcasts stay within it, so that they never cause
 * the loss of a ping.
 */
export const SAFE_PACKET_BYTES = 1_000

export interface SenderServices {
  settings: { readonly udpBufferSize: number }
  environment: Pick<DetectorEnvironment, 'send'>
  clock: Clock
  framing: Framing
  counters: Counters
}

export class PacketSender {
  readonly #environment: Pick<DetectorEnvironment, 'send'>
  readonly #framing: Framing
  readonly #counters: Counters
  /** The maximum packet size in bytes. */
  readonly #limit: number
  readonly piggyback: Piggyback

  constructor({ settings, environment, clock, framing, counters }: SenderServices) {
    this.#environment = environment
    this.#framing = framing
    this.#counters = counters
    this.#limit = settings.udpBufferSize
    this.piggyback = new Piggyback(clock)
  }

  /** The maximum size of a message that is sent alone. It changes with the keys. */
  get maxMessageBytes(): number {
    return maxMessageBytes(this.#limit, this.#framing)
  }

  /**
   * Sends a ping, ack or nack with piggybacked broadcasts. It has no checksum, like memberlist,
   * which does not look up the receiver's version here. Pass the ping's `seqNo` to be notified if
   * the operating system rejects the packet.
   */
  sendWithBroadcasts(message: Uint8Array, ip: string, port: number, seqNo = 0): void {
    const packet = this.piggyback.addTo(
      message,
      compoundRoom(Math.min(SAFE_PACKET_BYTES, this.#limit), this.#framing),
    )
    // Compression rarely shortens a ping or an ack alone, and would be a quarter of its CPU time.
    this.sendPacket(writePacket(packet, 'plain', this.#framing, packet !== message), ip, port, seqNo)
  }

  /** Sends a message alone. */
  send(message: Uint8Array, ip: string, port: number, checksum: Checksum, seqNo = 0): void {
    this.sendPacket(writePacket(message, checksum, this.#framing), ip, port, seqNo)
  }

  /**
   * Frames and sends a message. It is dropped and counted if it is too large, or if the address is
   * not unicast.
   */
  sendPacket(packet: Uint8Array, ip: string, port: number, seqNo = 0): void {
    if (port === 0 || !isUnicast(ip)) return this.#counters.add('drop.destination')
    if (packet.length > this.#limit) return this.#counters.add('drop.packet-too-large')
    this.#counters.add('memberlist.udp.sent', packet.length - labelBytes(this.#framing))
    this.#environment.send(packet, ip, port, seqNo)
  }
}
