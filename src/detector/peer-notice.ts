/**
 * Sends a message about this node directly to each peer: its leave intent, or its tags before a
 * drain. Gossip also broadcasts the message, but cannot tell who received it, and in a large
 * cluster it may take longer than the leaving process lives. Members that miss the leave would
 * report a failure.
 *
 *     peer     [ping 17 | leave] -->            --> ack 17: the peer has it
 *     peer     [ping 18 | leave] --> lost       after 400 ms: [ping 25 | leave] ...
 *
 * The message shares a packet with a ping, so the ack proves delivery. To Serf this is an ordinary
 * ping with a piggybacked broadcast.
 *
 * Up to 1,024 random live peers are notified, with up to three attempts each. Gossip is told how
 * many peers have acknowledged and how many are still pending. It declares this node dead only when
 * none is pending, because a Serf agent that receives the death before the leave reports a failure.
 *
 * The tags also go to suspects, which may only lack CPU time, and are repeated until a peer is gone.
 * A peer that promises a second ack counts only with that one: see `gossip/local/tags-notice.ts`.
 */
import type { TimedPart } from '../mail/actor.ts'
import { checksumFor } from '../wire/framing/framing.ts'
import { makeCompound } from '../wire/framing/packet.ts'
import type { ConfirmationRequest } from '../wire/messages/pings.ts'
import type { DetectorContext } from './context.ts'
import type { Peer } from './probe/probe-list.ts'

const MAX_PEERS = 1_024
const TICK_INTERVAL_MS = 50
const PACKETS_PER_TICK = 64
/** The tags are repeated for longer than a drain waits. */
const MAX_ATTEMPTS = { farewell: 3, 'tags-notice': 14 } as const
const RETRY_INTERVAL_MS = 400

interface Receiver {
  readonly peer: Peer
  tries: number
  hasAcked: boolean
  /** When the next attempt is due or, after the last one, when the peer times out. */
  dueAt: number
  /** The sequence number of its second ack. */
  confirmSeqNo?: number
}

/** The number of peers that have acknowledged and that are pending, and the incarnation given to `start`. */
type OnProgress = (acked: number, awaited: number, incarnation: number | undefined) => void

export class PeerNotice implements TimedPart {
  readonly #context: DetectorContext
  /** The prefix of its counters. */
  readonly #name: 'farewell' | 'tags-notice'
  readonly #onProgress: OnProgress
  #incarnation: number | undefined
  #message: Uint8Array = new Uint8Array(0)
  #receivers: Receiver[] = []
  /** Receivers that have not timed out, including those that acknowledged since the last tick. */
  #waiting: Receiver[] = []
  /**
   * The sequence numbers of its pings. They are kept after the last attempt, since late acks count.
   */
  #seqNos: number[] = []
  /** The last report. */
  #reported: { acked: number; awaited: number } | undefined
  wakeAt = Number.POSITIVE_INFINITY

  constructor(context: DetectorContext, name: 'farewell' | 'tags-notice', onProgress: OnProgress) {
    this.#context = context
    this.#name = name
    this.#onProgress = onProgress
  }

  /** Sends a message to the peers, replacing the previous one. With `incarnation`, it asks for second acks. */
  start(message: Uint8Array, incarnation?: number): void {
    const { probeList, clock, pings } = this.#context
    for (const seqNo of this.#seqNos) pings.forget(seqNo)
    this.#seqNos = []
    const peers = probeList.randomAlive(MAX_PEERS)
    if (incarnation !== undefined) peers.push(...probeList.suspects(MAX_PEERS - peers.length))
    this.#message = message
    this.#incarnation = incarnation
    this.#receivers = peers.map((peer) => ({ peer, tries: 0, hasAcked: false, dueAt: clock.now }))
    this.#waiting = this.#receivers
    this.#reported = undefined
    this.#tick()
  }

  wake(): void {
    if (this.#context.clock.now >= this.wakeAt) this.#tick()
  }

  #tick(): void {
    const { clock, probeList } = this.#context
    const { now } = clock
    const maxAttempts = MAX_ATTEMPTS[this.#name]
    const isGone = ({ row, instance }: Peer) =>
      this.#incarnation !== undefined && probeList.find(row, instance) === undefined
    this.#waiting = this.#waiting.filter(
      ({ hasAcked, tries, dueAt, peer }) =>
        !hasAcked && (tries < maxAttempts || dueAt > now) && !isGone(peer),
    )
    this.#report()
    const due = this.#waiting.filter(({ tries, dueAt }) => tries < maxAttempts && dueAt <= now)
    for (const receiver of due.slice(0, PACKETS_PER_TICK)) this.#send(receiver)
    this.wakeAt = this.#waiting.length === 0 ? Number.POSITIVE_INFINITY : now + TICK_INTERVAL_MS
  }

  #send(receiver: Receiver): void {
    const { packetSender, self, clock, counters } = this.#context
    const { name, ip, port, protocolMax } = receiver.peer
    receiver.tries += 1
    receiver.dueAt = clock.now + RETRY_INTERVAL_MS
    counters.add(`${this.#name}.sent`)
    const ping = self.ping(this.#expectAck(receiver), name, undefined, this.#confirmationOf(receiver))
    packetSender.send(makeCompound([ping, this.#message]), ip, port, checksumFor(protocolMax))
  }

  #confirmationOf(receiver: Receiver): ConfirmationRequest | undefined {
    if (this.#incarnation === undefined) return undefined
    receiver.confirmSeqNo ??= this.#expectAck(receiver)
    return { seqNo: receiver.confirmSeqNo, incarnation: this.#incarnation }
  }

  #expectAck(receiver: Receiver): number {
    const seqNo = this.#context.pings.expectAck({
      onAck: ({ confirm }) => {
        if (confirm !== true) this.#onAck(receiver)
      },
    })
    this.#seqNos.push(seqNo)
    return seqNo
  }

  /** Each peer counts once. The last ack is reported immediately, earlier ones at the next tick. */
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
    this.#onProgress(acked, awaited, this.#incarnation)
  }
}
