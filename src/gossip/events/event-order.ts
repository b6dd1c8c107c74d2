/**
 * Delivers the events of each sender once and in order. An event waits only while an earlier one
 * from the same sender is missing, so head-of-line blocking is per sender. Events that cannot be
 * recovered are reported at their position.
 *
 * `stream-starts.ts` decides where each stream starts. Until then its events are parked.
 */
import { toLatin } from '../../util/bytes.ts'
import type { GossipContext } from '../context.ts'
import { EventGap, type RepairPath } from './event-gap.ts'
import type { ParkedEvent, SenderStream, SequencedEvent } from './sender-stream.ts'
import { MAX_STREAMS, StreamTable } from './stream-table.ts'

/**
 * Limits for held or parked events, per stream and in total. Further ones are dropped, and
 * requested later.
 */
const MAX_HELD = 8_192
const MAX_HELD_IN_ALL = 32_768
/** Events this close to the next one are always held: responses to requests must not be dropped. */
const ALWAYS_HELD_AHEAD = 512
/** How long the events of a new process wait for those of the previous one. */
const PREDECESSOR_TIMEOUT_MS = 2_500

export interface OrderListener {
  /** Receives the events in order. */
  deliver(event: SequencedEvent): void
  /** `count` events of a sender were lost before the next one. */
  lose(stream: SenderStream, count: number): void
}

export class EventOrder {
  readonly table = new StreamTable()
  /** The streams with undelivered events, or whose start is unknown. */
  readonly gaps = new Map<SenderStream, EventGap>()
  readonly path: RepairPath = { roundTripMs: 0 }
  /** The last process of each sender, by name. */
  readonly latest = new Map<string, SenderStream>()
  /** Streams whose start has changed, and whose parked events are to be applied again. */
  readonly started = new Set<SenderStream>()
  /** The time of the last event of any evicted stream. */
  forgottenAt = Number.NEGATIVE_INFINITY
  /** Events that are held or parked. */
  held = 0
  /** A crashed thread has taken its last sequence number with it, so its stream cannot continue. */
  hasUsedProcessId = false
  readonly #context: GossipContext
  readonly #listener: OrderListener
  #own: SenderStream | undefined

  constructor(context: GossipContext, listener: OrderListener) {
    this.#context = context
    this.#listener = listener
  }

  /** The stream of this process. */
  get own(): SenderStream {
    if (this.#own !== undefined) return this.#own
    const { members, self, random, settings } = this.#context
    const name = members.name(self.row)
    const processNumber = this.hasUsedProcessId ? 1 + random.below(0xffff_ffff) : settings.processId
    this.#own = this.findOrAdd(name, 0, name.length, processNumber)
    this.begin(this.#own)
    return this.#own
  }

  isOwn(stream: SenderStream | undefined): boolean {
    return stream !== undefined && stream === this.#own
  }

  /** Whether there are senders besides this process. */
  get hasOthers(): boolean {
    return this.table.all.size > (this.#own === undefined ? 0 : 1)
  }

  findOrAdd(bytes: Uint8Array, start: number, end: number, processNumber: number): SenderStream {
    const known = this.table.find(bytes, start, end, processNumber)
    if (known !== undefined) return known
    if (this.table.all.size >= MAX_STREAMS) this.#forgetOldest()
    return this.table.add(bytes.slice(start, end), processNumber)
  }

  /** Events up to this number are old, unless the start of the stream is fixed already. */
  skipOld(stream: SenderStream, seq: number): void {
    if (stream.next > 0 || seq < stream.first) return
    stream.first = seq + 1
    if (stream.parked.size > 0) this.started.add(stream)
  }

  /** Fixes the start of a stream after its old events, unless it is fixed already. */
  begin(stream: SenderStream): void {
    if (stream.next > 0) return
    stream.next = stream.first
    // Requests for events get fresh deadlines.
    this.gaps.delete(stream)
    if (stream.parked.size > 0) this.started.add(stream)
    this.#check(stream)
  }

  /** Whether there is room for an event, if it must wait. */
  hasRoom({ next, held, parked }: SenderStream, seq: number): boolean {
    if (seq === next) return true
    if (this.held >= MAX_HELD_IN_ALL) return false
    return held.size + parked.size < MAX_HELD || seq < next + ALWAYS_HELD_AHEAD
  }

  /** Keeps an event of a stream whose start is unknown. */
  park(stream: SenderStream, seq: number, event: ParkedEvent): void {
    stream.parked.set(seq, event)
    this.held += 1
    this.noteNewest(stream, seq)
  }

  /** Removes the parked events of a stream, and returns them in order. */
  unpark(stream: SenderStream): ParkedEvent[] {
    const events = [...stream.parked].sort(([a], [b]) => a - b).map(([, event]) => event)
    this.held -= events.length
    stream.parked.clear()
    this.started.delete(stream)
    return events
  }

  /** Accepts a new event of a stream whose start is known. */
  take(event: SequencedEvent): void {
    const { stream, seq } = event
    this.#extend(stream, seq)
    if (seq === stream.next && !this.#waits(stream)) this.#deliver(event)
    else {
      stream.held.set(seq, event)
      stream.heldAt = this.#context.clock.now
      this.held += 1
    }
    this.#drain(stream)
  }

  /** Records that the event with this sequence number exists. */
  noteNewest(stream: SenderStream, seq: number): void {
    this.#extend(stream, seq)
    this.#check(stream)
  }

  /** Delivers the held events before a number, and reports the missing ones. */
  giveUp(stream: SenderStream, end: number): void {
    if (end <= stream.next) return
    this.#extend(stream, end - 1)
    for (const [seq, event] of [...stream.held].sort(([a], [b]) => a - b)) {
      if (seq >= end) break
      this.#skipTo(stream, seq)
      this.#release(event)
    }
    this.#skipTo(stream, end)
    this.#drain(stream)
  }

  /** Takes back everything that was believed about the numbers above `newest`. */
  retract(stream: SenderStream, newest: number): void {
    for (const waiting of [stream.held, stream.parked]) {
      const wrong = [...waiting.keys()].filter((seq) => seq > newest)
      for (const seq of wrong) waiting.delete(seq)
      this.held -= wrong.length
    }
    stream.newest = newest
    stream.history.retract(newest)
    stream.history.add(newest, this.#context.clock.now)
    const end = newest + 1
    if (stream.first > end) {
      stream.first = 1
      stream.next = 0
    }
    // Genuine events may have arrived since the wrong report. They are requested again.
    else if (stream.next > end) stream.next = stream.skippedTo > end ? Math.min(stream.skippedFrom, end) : end
    if (stream.skippedTo > end) stream.skippedFrom = stream.skippedTo = 0
    this.gaps.delete(stream)
    this.#check(stream)
  }

  /** Ends the wait for the sender's previous process, if its time is up. */
  resume(stream: SenderStream): void {
    this.#drain(stream)
  }

  #extend(stream: SenderStream, seq: number): void {
    if (seq <= stream.newest) return
    const isFirst = stream.newest === 0
    stream.newest = seq
    stream.history.add(seq, this.#context.clock.now)
    if (isFirst) this.#linkProcesses(stream)
  }

  #deliver(event: SequencedEvent): void {
    const { stream, lamportTime } = event
    stream.next += 1
    stream.deliveredTime = lamportTime
    if (stream.isOvertaken(lamportTime) && event.source !== 'known') this.#listener.lose(stream, 1)
    else this.#listener.deliver(event)
  }

  #release(event: SequencedEvent): void {
    event.stream.held.delete(event.seq)
    this.held -= 1
    this.#deliver(event)
  }

  #skipTo(stream: SenderStream, seq: number): void {
    if (seq <= stream.next) return
    this.#listener.lose(stream, seq - stream.next)
    if (stream.skippedTo !== stream.next) stream.skippedFrom = stream.next
    stream.next = stream.skippedTo = seq
  }

  #drain(stream: SenderStream): void {
    if (!this.#waits(stream))
      for (
        let event = stream.held.get(stream.next);
        event !== undefined;
        event = stream.held.get(stream.next)
      )
        this.#release(event)
    this.#check(stream)
  }

  /** Call this after each change of a stream. */
  #check(stream: SenderStream): void {
    if (stream.hasGap) {
      const gap = this.gaps.get(stream) ?? new EventGap(stream, this.path)
      this.gaps.set(stream, gap)
      return gap.extend(this.#context.clock.now)
    }
    this.gaps.delete(stream)
    if (stream.successor?.predecessor === stream) this.#drain(stream.successor)
  }

  /** Orders a new stream among its sender's known streams, by the times of their events. */
  #linkProcesses(stream: SenderStream): void {
    const name = toLatin(stream.source)
    let earlier = this.latest.get(name)
    let later: SenderStream | undefined
    let bySuccessor: Map<SenderStream | undefined, SenderStream> | undefined
    while (
      earlier !== undefined &&
      (this.isOwn(earlier) || stream.history.firstAt < earlier.history.firstAt)
    ) {
      later = earlier
      bySuccessor ??= new Map([...this.table.all].map((one) => [one.successor, one]))
      earlier = bySuccessor.get(later)
    }
    if (earlier !== undefined) this.#link(earlier, stream)
    if (later === undefined) this.latest.set(name, stream)
    else this.#link(stream, later)
  }

  #link(earlier: SenderStream, later: SenderStream): void {
    earlier.hasEnded = true
    earlier.successor = later
    // Local events never wait.
    if (this.isOwn(later)) return
    later.predecessor = earlier
    later.waitsUntil = this.#context.clock.now + PREDECESSOR_TIMEOUT_MS
  }

  /** Whether events of the sender's previous process are still to come. */
  #waits(stream: SenderStream): boolean {
    const { predecessor } = stream
    if (predecessor === undefined) return false
    if (predecessor.hasGap && this.#context.clock.now < stream.waitsUntil) return true
    stream.predecessor = undefined
    this.#close(predecessor)
    return false
  }

  /** Reports everything that a stream is missing as lost, if its start is known. */
  #close(stream: SenderStream): void {
    if (stream.next > 0) this.giveUp(stream, stream.newest + 1)
  }

  #forgetOldest(): void {
    let oldest: SenderStream | undefined
    for (const stream of this.table.all)
      if (stream !== this.#own && (oldest === undefined || stream.history.lastAt < oldest.history.lastAt))
        oldest = stream
    if (oldest === undefined) return
    this.unpark(oldest)
    this.#close(oldest)
    this.gaps.delete(oldest)
    this.table.remove(oldest)
    this.forgottenAt = Math.max(this.forgottenAt, oldest.history.lastAt)
    // A chain of processes would keep evicted streams in memory.
    oldest.predecessor = undefined
    const name = toLatin(oldest.source)
    if (this.latest.get(name) === oldest) this.latest.delete(name)
  }
}
