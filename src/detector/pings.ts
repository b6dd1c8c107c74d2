/**
 * All in-flight pings of this node. An ack carries only a sequence number, so one table serves
 * probes, indirect pings, `cluster.ping()`, peer notices and gossip's pings. It corresponds to
 * memberlist's `setAckHandler` and `invokeAckHandler`.
 */
import type { Clock, TimedComponent } from '../mail/actor.ts'
import type { LocalNode } from '../mail/local-node.ts'
import type { Counters } from '../util/counters.ts'
import type { Random } from '../util/random.ts'
import type { Ack } from '../wire/messages/pings.ts'
import { DeadlineQueue } from './deadlines.ts'
import type { PacketSender } from './packet-sender.ts'

/** Callbacks for the outcomes of a ping. */
export interface PingHandlers {
  /** The ack arrived from this address. Called once. */
  onAck(ack: Ack, ip: string, port: number): void
  /** A relay reports that the target did not respond. */
  onNack?(ip: string, port: number): void
  /** The operating system rejected the packet. */
  onUnsent?(): void
  /** No ack arrived within `probeTimeout`. Without this callback, the ping waits until `forget`. */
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

export class Pings implements TimedComponent {
  readonly #self: LocalNode
  readonly #packetSender: PacketSender
  readonly #counters: Counters
  readonly #sequenceNumbers: SequenceNumbers
  readonly #deadlines: DeadlineQueue
  readonly #pending = new Map<number, PingHandlers>()
  /** The newest sequence numbers of user events, encoded for `ping`. */
  newestEvents: Uint8Array = new Uint8Array(0)

  constructor({ settings, environment, clock, self, packetSender, counters }: PingServices) {
    this.#self = self
    this.#packetSender = packetSender
    this.#counters = counters
    this.#sequenceNumbers = new SequenceNumbers(environment.random)
    this.#deadlines = new DeadlineQueue(clock, settings.probeTimeout)
  }

  /** Sends a ping with piggybacked broadcasts. Returns its sequence number. */
  send({ name, ip, port }: PingTarget, handlers: PingHandlers): number {
    const seqNo = this.expectAck(handlers)
    const reported = handlers.onUnsent === undefined ? 0 : seqNo
    this.#packetSender.sendWithBroadcasts(this.#self.ping(seqNo, name, this.newestEvents), ip, port, reported)
    return seqNo
  }

  /** Returns the sequence number for a ping that the caller sends. */
  expectAck(handlers: PingHandlers): number {
    const seqNo = this.#sequenceNumbers.next()
    this.#pending.set(seqNo, handlers)
    if (handlers.onTimeout !== undefined) {
      this.#deadlines.start(seqNo, () => {
        this.#pending.delete(seqNo)
        handlers.onTimeout?.()
      })
    }
    return seqNo
  }

  /** Cancels the callbacks of this ping. */
  forget(seqNo: number): void {
    this.#pending.delete(seqNo)
    this.#deadlines.cancel(seqNo)
  }

  onAck(ack: Ack, ip: string, port: number): void {
    const handlers = this.#pending.get(ack.seqNo)
    if (handlers === undefined) return this.#counters.add('ack.stray')
    this.forget(ack.seqNo)
    handlers.onAck(ack, ip, port)
  }

  onNack(seqNo: number, ip: string, port: number): void {
    const handlers = this.#pending.get(seqNo)
    if (handlers?.onNack === undefined) return this.#counters.add('nack.stray')
    handlers.onNack(ip, port)
  }

  onUnsent(seqNo: number): void {
    this.#pending.get(seqNo)?.onUnsent?.()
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
 * Sequence numbers of pings, from 1 to 2^32 - 1. The start is random, because an ack is matched by
 * its number alone and numbers that start at 1 could be guessed.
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
