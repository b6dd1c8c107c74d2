/**
 * Sends all packets of this node. Each is encrypted and counted here. Pings and acks also carry
 * broadcasts, as in memberlist.
 */

import type { Clock } from '../actors/actor.ts'
import type { Counters } from '../util/counters.ts'
import { isUnicast } from '../wire/address.ts'
import type { Checksum, Framing } from '../wire/framing/framing.ts'
import { compoundRoom, labelBytes, maxMessageBytes } from '../wire/framing/framing.ts'
import { writePacket } from '../wire/framing/packet.ts'
import type { DetectorEnvironment } from './environment.ts'
import { Piggyback } from './piggyback.ts'

/**
 * Packets of this length pass nearly everywhere: IPv6 needs an MTU of 1,280 bytes, and two tunnels
 * inside each other take 200 of them at most. Broadcasts that ride on a ping stay within it, so
 * that they are no reason for the loss of the ping.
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
  /** Most bytes of a packet. */
  readonly #limit: number
  readonly piggyback: Piggyback

  constructor({ settings, environment, clock, framing, counters }: SenderServices) {
    this.#environment = environment
    this.#framing = framing
    this.#counters = counters
    this.#limit = settings.udpBufferSize
    this.piggyback = new Piggyback(clock)
  }

  /** Most bytes of a message that is sent by itself. It changes with the keys. */
  get maxMessageBytes(): number {
    return maxMessageBytes(this.#limit, this.#framing)
  }

  /**
   * Sends a ping, ack or nack together with broadcasts. It has no checksum, as in memberlist, which
   * does not look up the version of the receiver here. `seqNo` is the ping inside, if its sender
   * must know whether the operating system refuses the packet.
   */
  sendWithBroadcasts(message: Uint8Array, ip: string, port: number, seqNo = 0): void {
    const packet = this.piggyback.addTo(
      message,
      compoundRoom(Math.min(SAFE_PACKET_BYTES, this.#limit), this.#framing),
    )
    this.send(packet, ip, port, 'plain', seqNo)
  }

  /** Sends a message by itself. */
  send(message: Uint8Array, ip: string, port: number, checksum: Checksum, seqNo = 0): void {
    this.sendPacket(writePacket(message, checksum, this.#framing), ip, port, seqNo)
  }

  /**
   * Sends a message with its framing. If its address is not unicast, or it is too long, it is
   * dropped and counted.
   */
  sendPacket(packet: Uint8Array, ip: string, port: number, seqNo = 0): void {
    if (port === 0 || !isUnicast(ip)) return this.#counters.add('drop.destination')
    if (packet.length > this.#limit) return this.#counters.add('drop.packet-too-large')
    this.#counters.add('memberlist.udp.sent', packet.length - labelBytes(this.#framing))
    this.#environment.send(packet, ip, port, seqNo)
  }
}
