/**
 * The pings of this node that wait for an ack. An ack names nothing but its sequence number, so
 * there is one table for all of them: probes, indirect pings, `cluster.ping()`, notices to the
 * peers, and pings of gossip. memberlist has the same in `setAckHandler` and `invokeAckHandler`.
 */
import type { Clock, TimedPart } from '../actors/actor.ts'
import type { LocalNode } from '../actors/local-node.ts'
import type { Counters } from '../util/counters.ts'
import type { Random } from '../util/random.ts'
import type { Ack } from '../wire/messages/pings.ts'
import { DeadlineQueue } from './deadlines.ts'
import type { PacketSender } from './packet-sender.ts'

/** Functions for the events that can follow a ping. */
export interface PingHandlers {
  /** The ack has come from this address. Called once. */
  onAck(ack: Ack, ip: string, port: number): void
  /** A helper reports that it got no ack from the target. */
  onNack?(ip: string, port: number): void
  /** The operating system has refused the packet. */
  onUnsent?(): void
  /**
   * No ack has come within `probeTimeout`. A ping without this function waits until it is
   * forgotten.
   */
  onTimeout?(): void
}

export interface PingTarget {
  /** In UTF-8, as on the wire. */
  readonly name: Uint8Array
  readonly ip: string
  readonly port: number
}

export interface PingServices {
  settings: { readonly probeTimeout: number }
  environment: { readonly random: Random }
  clock: Clock
  self: LocalNode
  packetSender: PacketSender
  counters: Counters
}

export class Pings implements TimedPart {
  readonly #self: LocalNode
  readonly #packetSender: PacketSender
  readonly #counters: Counters
  readonly #sequenceNumbers: SequenceNumbers
  readonly #deadlines: DeadlineQueue
  readonly #waiting = new Map<number, PingHandlers>()
  /** The newest user events, as `ping` takes them. */
  newestEvents: Uint8Array = new Uint8Array(0)

  constructor({ settings, environment, clock, self, packetSender, counters }: PingServices) {
    this.#self = self
    this.#packetSender = packetSender
    this.#counters = counters
    this.#sequenceNumbers = new SequenceNumbers(environment.random)
    this.#deadlines = new DeadlineQueue(clock, settings.probeTimeout)
  }

  /** Sends a ping that carries broadcasts. Returns its sequence number. */
  send({ name, ip, port }: PingTarget, handlers: PingHandlers): number {
    const seqNo = this.expectAck(handlers)
    const reported = handlers.onUnsent === undefined ? 0 : seqNo
    this.#packetSender.sendWithBroadcasts(this.#self.ping(seqNo, name, this.newestEvents), ip, port, reported)
    return seqNo
  }

  /** Returns the sequence number for a ping that the caller sends. */
  expectAck(handlers: PingHandlers): number {
    const seqNo = this.#sequenceNumbers.next()
    this.#waiting.set(seqNo, handlers)
    if (handlers.onTimeout !== undefined) {
      this.#deadlines.start(seqNo, () => {
        this.#waiting.delete(seqNo)
        handlers.onTimeout?.()
      })
    }
    return seqNo
  }

  /** No handler of this ping is called any more. */
  forget(seqNo: number): void {
    this.#waiting.delete(seqNo)
    this.#deadlines.cancel(seqNo)
  }

  onAck(ack: Ack, ip: string, port: number): void {
    const handlers = this.#waiting.get(ack.seqNo)
    if (handlers === undefined) return this.#counters.add('ack.stray')
    this.forget(ack.seqNo)
    handlers.onAck(ack, ip, port)
  }

  onNack(seqNo: number, ip: string, port: number): void {
    const handlers = this.#waiting.get(seqNo)
    if (handlers?.onNack === undefined) return this.#counters.add('nack.stray')
    handlers.onNack(ip, port)
  }

  onUnsent(seqNo: number): void {
    this.#waiting.get(seqNo)?.onUnsent?.()
  }

  get wakeAt(): number {
    return this.#deadlines.wakeAt
  }

  wake(): void {
    this.#deadlines.wake()
  }
}

const SEQ_RANGE = 2 ** 32

/**
 * Sequence numbers of pings, from 1 to 2^32 - 1. They start at a random number: an ack is matched
 * by its number alone, and numbers that start at 1 could be guessed.
 */
export class SequenceNumbers {
  #last: number

  constructor(random: Random) {
    this.#last = random.below(SEQ_RANGE)
  }

  next(): number {
    this.#last = (this.#last + 1) >>> 0 || 1
    return this.#last
  }
}
