/**
 * A message about this node that goes directly to each peer: its leave intent, or its tags before a
 * drain. Gossip broadcasts the message as well, but does not know which members have it. In a large
 * cluster gossip also takes longer than a process that ends soon after its leave. Members that miss
 * the leave would report a failure.
 *
 *     peer     [ping 17 | leave] -->            --> ack 17: the peer has it
 *     peer     [ping 18 | leave] --> lost       after 400 ms: [ping 25 | leave] ...
 *
 * The message goes in one packet with a ping, so the ack proves that it has arrived. For Serf this
 * is an ordinary ping that carries a broadcast.
 *
 * At most 1,024 alive peers get it directly, chosen at random, with up to three packets each.
 * Gossip gets the number of peers that have acknowledged it, and of those that may still do so.
 * It ends the membership only when none is awaited: a Serf agent that gets the death before the
 * leave reports a failure.
 */
import type { TimedPart } from '../actors/actor.ts'
import { checksumFor } from '../wire/framing/framing.ts'
import { makeCompound } from '../wire/framing/packet.ts'
import type { DetectorContext } from './context.ts'
import type { Peer } from './probe/probe-list.ts'

const MAX_PEERS = 1_024
const TICK_INTERVAL_MS = 50
const PACKETS_PER_TICK = 64
const MAX_ATTEMPTS = 3
const RETRY_INTERVAL_MS = 400

interface Receiver {
  readonly peer: Peer
  tries: number
  hasAcked: boolean
  /** When the next packet is due. After the last packet: when the peer is given up. */
  dueAt: number
}

export class PeerNotice implements TimedPart {
  readonly #context: DetectorContext
  /** The name of its counters. */
  readonly #name: 'farewell' | 'tags-notice'
  readonly #onProgress: (acked: number, awaited: number) => void
  #message: Uint8Array = new Uint8Array(0)
  #receivers: Receiver[] = []
  /**
   * Receivers that were not given up, with those that have acknowledged the message since
   * the last tick.
   */
  #waiting: Receiver[] = []
  /** Sequence numbers of its pings. The last notice keeps them, since late acks still count. */
  #seqNos: number[] = []
  /** The last report. */
  #reported: { acked: number; awaited: number } | undefined
  wakeAt = Number.POSITIVE_INFINITY

  /**
   * `onProgress` gets the number of peers that have acknowledged the message, and of those
   * that may still do so.
   */
  constructor(
    context: DetectorContext,
    name: 'farewell' | 'tags-notice',
    onProgress: (acked: number, awaited: number) => void,
  ) {
    this.#context = context
    this.#name = name
    this.#onProgress = onProgress
  }

  /** Sends a message to the peers. It replaces the one before. */
  start(message: Uint8Array): void {
    const { probeList, clock, pings } = this.#context
    for (const seqNo of this.#seqNos) pings.forget(seqNo)
    this.#seqNos = []
    const peers = probeList.randomAlive(MAX_PEERS)
    this.#message = message
    this.#receivers = peers.map((peer) => ({ peer, tries: 0, hasAcked: false, dueAt: clock.now }))
    this.#waiting = this.#receivers
    this.#reported = undefined
    this.#tick()
  }

  wake(): void {
    if (this.#context.clock.now >= this.wakeAt) this.#tick()
  }

  #tick(): void {
    const { now } = this.#context.clock
    this.#waiting = this.#waiting.filter(
      ({ hasAcked, tries, dueAt }) => !hasAcked && (tries < MAX_ATTEMPTS || dueAt > now),
    )
    this.#report()
    const due = this.#waiting.filter(({ tries, dueAt }) => tries < MAX_ATTEMPTS && dueAt <= now)
    for (const receiver of due.slice(0, PACKETS_PER_TICK)) this.#send(receiver)
    this.wakeAt = this.#waiting.length === 0 ? Number.POSITIVE_INFINITY : now + TICK_INTERVAL_MS
  }

  #send(receiver: Receiver): void {
    const { pings, packetSender, self, clock, counters } = this.#context
    const { name, ip, port, protocolMax } = receiver.peer
    receiver.tries += 1
    receiver.dueAt = clock.now + RETRY_INTERVAL_MS
    counters.add(`${this.#name}.sent`)
    const seqNo = pings.expectAck({ onAck: () => this.#onAck(receiver) })
    this.#seqNos.push(seqNo)
    const packet = makeCompound([self.ping(seqNo, name), this.#message])
    packetSender.send(packet, ip, port, checksumFor(protocolMax))
  }

  /** Each peer counts once. The last ack is reported at once, those before it at the next tick. */
  #onAck(receiver: Receiver): void {
    if (!receiver.hasAcked) this.#context.counters.add(`${this.#name}.acked`)
    receiver.hasAcked = true
    if (this.#waiting.every(({ hasAcked }) => hasAcked)) this.#report()
  }

  #report(): void {
    const acked = this.#receivers.filter(({ hasAcked }) => hasAcked).length
    const awaited = this.#waiting.filter(({ hasAcked }) => !hasAcked).length
    if (this.#reported?.acked === acked && this.#reported.awaited === awaited) return
    this.#reported = { acked, awaited }
    this.#onProgress(acked, awaited)
  }
}
