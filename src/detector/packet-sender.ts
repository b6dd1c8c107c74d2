/**
 * Sends all packets of this node. Each is encrypted and counted here. Pings and acks also carry
 * broadcasts, as in memberlist.
 */

import { eachBroadcast } from '../actors/message-batches.ts'
import type { Counters } from '../util/counters.ts'
import { isUnicast } from '../wire/address.ts'
import type { Checksum, Framing } from '../wire/framing/framing.ts'
import { COMPOUND, compoundRoom, labelBytes, longestMessage } from '../wire/framing/framing.ts'
import { makeCompound, writePacket } from '../wire/framing/packet.ts'
import type { DetectorEnvironment } from './environment.ts'

/**
 * Packets of this length pass nearly everywhere: IPv6 needs an MTU of 1,280 bytes, and two tunnels
 * inside each other take 200 of them at most. Broadcasts that ride on a ping stay within it, so
 * that they are no reason for the loss of the ping.
 */
export const SAFE_PACKET_BYTES = 1_000

export interface SenderServices {
  settings: { readonly udpBufferSize: number }
  environment: Pick<DetectorEnvironment, 'send'>
  framing: Framing
  counters: Counters
}

export class PacketSender {
  readonly #environment: Pick<DetectorEnvironment, 'send'>
  readonly #framing: Framing
  readonly #counters: Counters
  /** Most bytes of a packet. */
  readonly #limit: number
  readonly #piggyback = new Piggyback()

  constructor({ settings, environment, framing, counters }: SenderServices) {
    this.#environment = environment
    this.#framing = framing
    this.#counters = counters
    this.#limit = settings.udpBufferSize
  }

  /** Most bytes of a message that is sent by itself. It changes with the keys. */
  get longestMessage(): number {
    return longestMessage(this.#limit, this.#framing)
  }

  /**
   * Sets the broadcasts that pings and acks carry from now on. Returns what those before
   * have left over.
   */
  setBroadcasts(number: number, bytes: Uint8Array): UnusedBroadcasts | undefined {
    return this.#piggyback.replace(number, bytes)
  }

  /**
   * Sends a ping, ack or nack together with broadcasts. It has no checksum, as in memberlist, which
   * does not look up the version of the receiver here. `seqNo` is the ping inside, if its sender
   * must know whether the operating system refuses the packet.
   */
  sendWithBroadcasts(message: Uint8Array, ip: string, port: number, seqNo = 0): void {
    const packet = this.#piggyback.addTo(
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

/** A broadcast that may be sent some more times. */
interface Broadcast {
  /** Its place in the order of gossip. */
  index: number
  message: Uint8Array
}

/**
 * Broadcasts that were replaced: how often each could still have been sent, in the order of gossip.
 */
export interface UnusedBroadcasts {
  number: number
  unused: Uint8Array
}

/**
 * Broadcasts of gossip that pings and acks carry. Gossip's queue has already counted the
 * sends that each broadcast has here. When new broadcasts replace them, the sends that are
 * left over go back to gossip.
 *
 * Broadcasts that were just sent go to the end, so that those sent least come first, as in
 * the queue of gossip:
 *
 *     before   [a 3] [b 3] [c 3]       two fit into the packet
 *     after    [c 3] [a 2] [b 2]
 */
export class Piggyback {
  #number = 0
  /** Sends that are left, by place in the order of gossip. */
  #left = new Uint8Array(0)
  #broadcasts: Broadcast[] = []

  /**
   * Takes packed broadcasts. Returns what those before have left over; undefined if there
   * were none.
   */
  replace(number: number, bytes: Uint8Array): UnusedBroadcasts | undefined {
    const before = this.#left.length === 0 ? undefined : { number: this.#number, unused: this.#left }
    const sends: number[] = []
    this.#broadcasts = []
    eachBroadcast(bytes, (message, allowance) => {
      if (allowance > 0) this.#broadcasts.push({ index: sends.length, message })
      sends.push(allowance)
    })
    this.#number = number
    this.#left = Uint8Array.from(sends)
    return before
  }

  /**
   * Returns the message alone, or a compound that begins with it and has as many broadcasts
   * as fit. `room` is that of `compoundRoom`: each part, the message included, takes its
   * length and two bytes.
   */
  addTo(message: Uint8Array, room: number): Uint8Array {
    if (this.#broadcasts.length === 0) return message
    let free = room - COMPOUND.perPart - message.length
    const parts = [message]
    const skipped: Broadcast[] = []
    const sent: Broadcast[] = []
    for (const broadcast of this.#broadcasts) {
      const length = COMPOUND.perPart + broadcast.message.length
      if (length > free || parts.length === COMPOUND.maxParts) {
        skipped.push(broadcast)
        continue
      }
      free -= length
      parts.push(broadcast.message)
      this.#left[broadcast.index] -= 1
      if (this.#left[broadcast.index] > 0) sent.push(broadcast)
    }
    if (parts.length === 1) return message
    this.#broadcasts = skipped.concat(sent)
    return makeCompound(parts)
  }
}
