/**
 * Decides where each sender's stream begins for this member: after the last event that was
 * certainly sent before this member joined. Earlier events are old, and follow the rules of Serf.
 *
 * Lamport times cannot decide that. A sender that is still joining, or is behind a partition, has a
 * clock that says nothing about before and after. Instead, the start follows from:
 *
 *     the first state       lists the newest number of every stream, and all of these are old
 *     any later state       lists that number with its age, which is compared with the join
 *     a probe               returns the sender's history, if no state has listed the stream
 *     event 1 by gossip     a new stream
 *
 * In doubt a stream begins too early: an old event may be delivered, but no new one is skipped.
 */
import type { EventPosition } from '../../mail/event-position.ts'
import { fromLatin } from '../../util/bytes.ts'
import type { AgedMark, StreamSummary } from '../../wire/messages/event-repair.ts'
import type { GossipContext } from '../context.ts'
import type { EventOrder } from './event-order.ts'
import type { OldEventLimit } from './old-events.ts'
import type { SenderStream } from './sender-stream.ts'
import { MAX_STREAMS } from './stream-table.ts'

/** A state for a join has the history of this time, which covers the start of the other member. */
const JOIN_HISTORY_MS = 10_000
/** States omit streams that have been idle for longer. */
const MAX_SILENCE_MS = 24 * 3_600_000
/** After this time, gossip no longer carries events from before the join. */
export const GOSSIP_LIFETIME_MS = 10_000
/** How long probes wait for the response to this member's first state, which is more exact. */
const FIRST_STATE_WAIT_MS = 5_000
/** Other members may have received the last event of an evicted stream this much later. */
const FORGOTTEN_MARGIN_MS = 60_000

/** A smaller difference between the two clocks is drift, or the length of a turn. */
const MIN_SUSPENSION_MS = 1_000

/** A time on the monotonic clock, and the offset of the wall clock at that time. */
interface Instant {
  readonly at: number
  readonly wallOffsetMs: number
}

/** How a peer's state came about. */
export interface StateOrigin {
  /** Whether this member started the push/pull. */
  readonly isResponse: boolean
  /** Whether the state has several members, so that its writer is not a newcomer itself. */
  readonly isOfCluster: boolean
  /** How the state lists this member's name. */
  readonly listing: 'alive' | 'gone' | 'absent'
}

export class StreamStarts {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #old: OldEventLimit
  /** No member can have listed this one before this time. */
  #joined: Instant = { at: 0, wallOffsetMs: 0 }
  /** When this member first sent a state, listed a member or received an event. */
  #firstContact: Instant | undefined
  /** Whether the first contact was a state of this member, and no other state has followed it. */
  #isFirstExchange = false

  constructor(context: GossipContext, order: EventOrder, old: OldEventLimit) {
    this.#context = context
    this.#order = order
    this.#old = old
  }

  get hasState(): boolean {
    return this.#old.hasState
  }

  /** The process starts. With a position, it resumes where another one stopped. */
  begin(position?: EventPosition): void {
    const order = this.#order
    this.#joined = this.#instant(position?.ageMs)
    for (const { source, processNumber, next, lamportTime } of position?.series ?? []) {
      const name = fromLatin(source)
      const stream = order.findOrAdd(name, 0, name.length, processNumber)
      order.begin(stream, 1)
      stream.next = next
      stream.deliveredTime = lamportTime
      order.noteNewest(stream, next - 1)
    }
  }

  /** Others may list this member from now on. Gossip can find it long before its first state. */
  onContact(): void {
    this.#firstContact ??= this.#instant()
  }

  /** The streams for a state of this member. The peer lists this member from then on. */
  summarize(reason: 'join' | 'sync'): StreamSummary[] {
    const { now } = this.#context.clock
    this.#isFirstExchange = !this.hasState && this.#firstContact === undefined
    if (this.#isFirstExchange) this.#order.link.probesFrom = now + FIRST_STATE_WAIT_MS
    this.onContact()
    return [...this.#order.table.all]
      .filter(({ history }) => history.lastAt > now - MAX_SILENCE_MS)
      .map(({ source, processNumber, history, announced }) => ({
        ...{ source, processNumber },
        marks: history.aged(now, reason === 'join' ? JOIN_HISTORY_MS : 0, announced),
      }))
  }

  /**
   * Records a peer's state, and returns whether all events that it lists are old. That is certain
   * if the peer wrote the state before any member could list this one. Call it before
   * `OldEventLimit.onState`, which sets `hasState`.
   */
  onState({ isResponse, isOfCluster, listing }: StateOrigin): boolean {
    // A cluster can also find a member that is looking for it.
    const isFound = isOfCluster && this.#context.settings.rejoin.firstEvents === 'ignore'
    const isEntry = !this.hasState && (isResponse || isFound) && listing !== 'alive'
    this.#order.link.probesFrom = 0
    if (isEntry) this.#joined = this.#firstContact ?? this.#instant()
    return isEntry && this.#isFirstExchange
  }

  /** Merges one stream of a peer's state. */
  merge({ source, processNumber, marks }: StreamSummary, peer: Uint8Array, isOld: boolean): void {
    const order = this.#order
    const last = marks.at(-1)
    const known = order.table.find(source, 0, source.length, processNumber)
    if (last === undefined || last.seq === 0 || order.isOwn(known)) return
    // Members with full tables would otherwise keep replacing each other's streams.
    const isFull = order.table.all.size >= MAX_STREAMS
    if (known === undefined && isFull && this.#context.clock.now - last.ageMs < this.#countsFrom) return
    const stream = known ?? order.findOrAdd(source, 0, source.length, processNumber)
    if (last.seq > stream.newest) stream.witness = peer
    if (isOld) order.begin(stream, last.seq + 1)
    this.learn(stream, marks, 'peer')
  }

  /** Merges a history. The sender's own history is complete, so it always decides the start. */
  learn(stream: SenderStream, marks: readonly AgedMark[], from: 'sender' | 'peer'): void {
    const { history } = stream
    history.merge(marks, this.#context.clock.now)
    const old = history.sentBefore(this.#countsFrom)
    if (old > 0 || from === 'sender') this.#order.begin(stream, old + 1)
    this.#order.noteNewest(stream, marks.at(-1)?.seq ?? 0)
  }

  /**
   * Whether a stream begins with an event that gossip has brought, without a probe. `looksNew`: its
   * Lamport time is not below that of the join.
   */
  beginsWith(seq: number, looksNew: boolean): boolean {
    return seq === 1 && (looksNew || this.#context.clock.now > this.#countsFrom + GOSSIP_LIFETIME_MS)
  }

  /**
   * The fallback if no member has reported where a stream starts. Members of version 0.3 send
   * events instead of a history, and those before the Lamport time of the join are treated as old.
   */
  guess(stream: SenderStream, joinTime: number): void {
    const isAlone = !this.hasState && this.#context.members.nodeCount === 1
    if (isAlone) return this.#order.begin(stream, Math.min(stream.newest, ...stream.parked.keys()))
    let old = 0
    for (const [seq, { arrival, lamportTime }] of stream.parked)
      if (arrival === 'answer' && lamportTime < joinTime) old = Math.max(old, seq)
    this.#order.begin(stream, old + 1)
  }

  /**
   * Events that were sent from this time on count. An evicted stream can return, and its events
   * must not be delivered twice.
   */
  get #countsFrom(): number {
    const forgotten = Math.min(this.#order.forgottenAt + FORGOTTEN_MARGIN_MS, this.#context.clock.now)
    return Math.max(this.#joinedAt, forgotten)
  }

  /** The ages that peers report include the time for which this host was suspended. */
  get #joinedAt(): number {
    const suspendedMs = this.#context.wallOffsetMs() - this.#joined.wallOffsetMs
    return this.#joined.at - (suspendedMs < MIN_SUSPENSION_MS ? 0 : suspendedMs)
  }

  #instant(ageMs = 0): Instant {
    return { at: this.#context.clock.now - ageMs, wallOffsetMs: this.#context.wallOffsetMs() }
  }
}
