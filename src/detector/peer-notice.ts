/**
 * Sends messages about this node directly to each peer: its leave intent, its tags before a drain, or
 * the news of `gossip/direct-news.ts`. Gossip cannot tell who received a message, and in a
 * large cluster it may take longer than the leaving process lives. Members that miss the leave would
 * report a failure.
 *
 *     peer     [ping 17 | leave] -->            --> ack 17: the peer has it
 *     peer     [ping 18 | leave] --> lost       after 400 ms: [ping 25 | leave] ...
 *
 * The message shares a packet with a ping, so the ack proves delivery. To Serf this is an ordinary
 * ping with a piggybacked broadcast.
 *
 * Up to 1,024 random live peers are notified. For a leave, gossip is told how many peers have
 * acknowledged and how many are still pending. It declares this node dead only when none is pending,
 * because a Serf agent that receives the death before the leave reports a failure.
 *
 * Tags and news also go to suspects, which may only lack CPU time, and are repeated until a peer is gone.
 * A peer that promises a second ack counts only with that one: see `gossip/local/tags-notice.ts`.
 */
import type { TimedComponent } from '../mail/actor.ts'
import { MAX_NOTIFIED_PEERS } from '../util/stress.ts'
import { LONG_AGO, NEVER } from '../util/time.ts'
import { checksumFor } from '../wire/framing/framing.ts'
import { makeCompound, writePacket } from '../wire/framing/packet.ts'
import { FAN_OUT_FLAG } from '../wire/messages/fan-out-flag.ts'
import type { ConfirmationRequest } from '../wire/messages/pings.ts'
import type { DetectorContext } from './context.ts'
import type { Peer } from './probe/probe-list.ts'

const TICK_INTERVAL_MS = 50
/** Further packets wait for the next batch, so that this thread can read the acks and answer pings. */
const MAX_BATCH_PACKETS = 64
const BATCH_INTERVAL_MS = 10
/** The tags are repeated for longer than a drain waits, and the news for about 6 s. */
const MAX_ATTEMPTS = { farewell: 3, 'tags-notice': 14, news: 8 } as const
const RETRY_INTERVAL_MS = 400
/** News is first repeated after a gossip interval, and then after ever longer pauses. */
const NEWS_BACKOFF_FACTOR = 1.5

interface Notice {
  readonly messages: readonly Uint8Array[]
  /** Whether the receivers are told not to forward the messages. */
  readonly isNews: boolean
  /** With an incarnation, the notice asks for second acks. */
  readonly incarnation?: number
  /** For this long, peers that are added get the notice too. */
  readonly openMs?: number
}

interface Receiver {
  readonly peer: Peer
  tries: number
  hasAcked: boolean
  /** When the next attempt is due or, after the last one, when the peer times out. */
  dueAt: number
  /** The sequence number of its second ack. */
  confirmSeqNo?: number
}

/** The number of peers that have acknowledged and that are pending, and the incarnation of the notice. */
type OnProgress = (acked: number, awaited: number, incarnation: number | undefined) => void

export class PeerNotice implements TimedComponent {
  readonly #context: DetectorContext
  /** The prefix of its counters. */
  readonly #name: keyof typeof MAX_ATTEMPTS
  readonly #onProgress: OnProgress | undefined
  #notice: Notice = { messages: [], isNews: false }
  #openUntil = LONG_AGO
  #receivers: Receiver[] = []
  /** Receivers that have not timed out, including those that acknowledged since the last tick. */
  #waiting: Receiver[] = []
  /** The sequence numbers of its pings. If acks are reported, late ones count too. */
  #seqNos: number[] = []
  /** The last report. */
  #reported: { acked: number; awaited: number } | undefined
  wakeAt = NEVER

  constructor(context: DetectorContext, name: keyof typeof MAX_ATTEMPTS, onProgress?: OnProgress) {
    this.#context = context
    this.#name = name
    this.#onProgress = onProgress
  }

  /** Sends a notice to the peers, replacing the previous one. */
  start(notice: Notice): void {
    const { probeList, clock } = this.#context
    this.#forgetReceivers()
    const peers = probeList.randomAlive(MAX_NOTIFIED_PEERS)
    if (this.#name !== 'farewell') peers.push(...probeList.suspects(MAX_NOTIFIED_PEERS - peers.length))
    this.#notice = notice
    this.#openUntil = clock.now + (notice.openMs ?? 0)
    for (const peer of peers) this.#add(peer)
    this.#reported = undefined
    this.#tick()
  }

  /** A peer is new, or has returned. */
  onPeerAdded(row: number, instance: number): void {
    const { probeList, clock } = this.#context
    if (clock.now >= this.#openUntil || this.#receivers.length >= MAX_NOTIFIED_PEERS) return
    const peer = probeList.find(row, instance)
    if (peer === undefined) return
    this.#add(peer)
    this.wakeAt = Math.min(this.wakeAt, clock.now + BATCH_INTERVAL_MS)
  }

  wake(): void {
    if (this.#context.clock.now >= this.wakeAt) this.#tick()
  }

  #add(peer: Peer): void {
    const receiver = { peer, tries: 0, hasAcked: false, dueAt: this.#context.clock.now }
    this.#receivers.push(receiver)
    this.#waiting.push(receiver)
  }

  #forgetReceivers(): void {
    for (const seqNo of this.#seqNos) this.#context.pings.forget(seqNo)
    this.#seqNos = []
    this.#receivers = []
    this.#waiting = []
  }

  #tick(): void {
    const { clock, probeList } = this.#context
    const { now } = clock
    const maxAttempts = MAX_ATTEMPTS[this.#name]
    const isGone = ({ row, instance }: Peer) =>
      this.#name !== 'farewell' && probeList.find(row, instance) === undefined
    this.#waiting = this.#waiting.filter(
      ({ hasAcked, tries, dueAt, peer }) =>
        !hasAcked && (tries < maxAttempts || dueAt > now) && !isGone(peer),
    )
    this.#report()
    const due = this.#waiting.filter(({ tries, dueAt }) => tries < maxAttempts && dueAt <= now)
    due.sort((a, b) => a.tries - b.tries)
    for (const receiver of due.slice(0, MAX_BATCH_PACKETS)) this.#send(receiver)
    this.wakeAt = due.length > MAX_BATCH_PACKETS ? now + BATCH_INTERVAL_MS : this.#nextTickAt()
    if (this.#waiting.length === 0 && this.#onProgress === undefined) this.#forgetReceivers()
  }

  /** Without reports, nothing is to do before the next attempt. */
  #nextTickAt(): number {
    if (this.#waiting.length === 0) return NEVER
    const tickAt = this.#context.clock.now + TICK_INTERVAL_MS
    if (this.#onProgress !== undefined) return tickAt
    return Math.max(tickAt, Math.min(...this.#waiting.map(({ dueAt }) => dueAt)))
  }

  #send(receiver: Receiver): void {
    const { packetSender, self, clock, counters, framing } = this.#context
    const { name, ip, port, protocolMax } = receiver.peer
    const { messages, isNews } = this.#notice
    receiver.dueAt = clock.now + this.#pauseMs(receiver.tries)
    receiver.tries += 1
    counters.add(`${this.#name}.sent`)
    const ping = self.ping(this.#expectAck(receiver), name, undefined, this.#confirmationOf(receiver))
    const compound = makeCompound(isNews ? [ping, FAN_OUT_FLAG, ...messages] : [ping, ...messages])
    // Each packet is different, and compressing hundreds of them would take more time than sending them.
    packetSender.sendPacket(writePacket(compound, checksumFor(protocolMax), framing, !isNews), ip, port)
  }

  #pauseMs(earlierAttempts: number): number {
    const { settings, timerLag } = this.#context
    if (this.#name !== 'news') return RETRY_INTERVAL_MS
    return (settings.gossipInterval + timerLag.slackMs) * NEWS_BACKOFF_FACTOR ** earlierAttempts
  }

  #confirmationOf(receiver: Receiver): ConfirmationRequest | undefined {
    const { incarnation } = this.#notice
    if (incarnation === undefined) return undefined
    receiver.confirmSeqNo ??= this.#expectAck(receiver)
    return { seqNo: receiver.confirmSeqNo, incarnation }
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
    if (this.#onProgress === undefined) return
    const acked = this.#receivers.filter(({ hasAcked }) => hasAcked).length
    const awaited = this.#waiting.filter(({ hasAcked }) => !hasAcked).length
    if (this.#reported?.acked === acked && this.#reported.awaited === awaited) return
    this.#reported = { acked, awaited }
    this.#onProgress(acked, awaited, this.#notice.incarnation)
  }
}
