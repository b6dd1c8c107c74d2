/**
 * Delivers the events of each sender once and in order. An event waits only while an earlier one
 * from the same sender is missing, so head-of-line blocking is per sender. Events that cannot be
 * recovered are reported at their position.
 *
 * `sequence-starts.ts` decides where each sequence starts. Until then its events are parked.
 */
import { toLatin } from '../../util/bytes.ts'
import { Fifo } from '../../util/fifo.ts'
import type { GossipContext } from '../context.ts'
import { EventGap, type RepairPath } from './event-gap.ts'
import type { ParkedEvent, SenderSequence, SequencedEvent, SkippedTimes } from './sender-sequence.ts'
import { MAX_SEQUENCES, SequenceTable } from './sequence-table.ts'
import { UncountedLosses } from './uncounted-losses.ts'

/**
 * Limits for held or parked events, per sequence and in total. Further ones are dropped, and
 * requested later.
 */
const MAX_HELD = 8_192
const MAX_HELD_IN_ALL = 32_768
/** Events this close to the next expected one are exempt from `MAX_HELD`, so retransmissions are kept. */
const ALWAYS_HELD_AHEAD = 512
/** How long the events of a new process wait for those of the previous one. */
const PREDECESSOR_TIMEOUT_MS = 2_500
/**
 * Runs of skipped events whose Lamport times are remembered. Beyond this, the oldest run is
 * forgotten. A push/pull state with the default `eventBuffer` has no more Lamport times than this.
 */
const MAX_SKIPPED_RUNS = 512

export interface OrderListener {
  /** Receives the events in order. */
  deliver(event: SequencedEvent): void
  /** `count` events of a sender were lost before the next one. */
  lose(sequence: SenderSequence, count: number): void
}

export class EventOrder {
  readonly table = new SequenceTable()
  /** The sequences with undelivered events, or whose start is unknown. */
  readonly gaps = new Map<SenderSequence, EventGap>()
  readonly path: RepairPath = { roundTripMs: 0 }
  /** The last process of each sender, by name. */
  readonly latest = new Map<string, SenderSequence>()
  /** Sequences whose start has changed, and whose parked events are to be applied again. */
  readonly started = new Set<SenderSequence>()
  /** The time of the most recent event among all evicted sequences. */
  forgottenAt = Number.NEGATIVE_INFINITY
  /** Events that are held or parked. */
  held = 0
  /**
   * Whether a crashed thread has numbered events under this process ID. Its last sequence number is
   * lost, so this thread starts a new sequence under a random ID.
   */
  hasUsedProcessId = false
  readonly uncounted: UncountedLosses
  readonly #context: GossipContext
  readonly #listener: OrderListener
  readonly #skipped = new Fifo<SkippedTimes>()
  #own: SenderSequence | undefined

  constructor(context: GossipContext, listener: OrderListener) {
    this.#context = context
    this.#listener = listener
    this.uncounted = new UncountedLosses(context)
  }

  /** The sequence of this process. */
  get own(): SenderSequence {
    if (this.#own !== undefined) return this.#own
    const { members, self, random, settings } = this.#context
    const name = members.name(self.row)
    const processNumber = this.hasUsedProcessId ? 1 + random.below(0xffff_ffff) : settings.processId
    this.#own = this.findOrAdd(name, 0, name.length, processNumber)
    this.begin(this.#own)
    return this.#own
  }

  isOwn(sequence: SenderSequence | undefined): boolean {
    return sequence !== undefined && sequence === this.#own
  }

  /** Whether there are senders besides this process. */
  get hasOthers(): boolean {
    return this.table.all.size > (this.#own === undefined ? 0 : 1)
  }

  /** Whether an event that is still missing may have this Lamport time. */
  mayLack(lamportTime: number): boolean {
    for (const { deliveredTime } of this.gaps.keys()) if (deliveredTime < lamportTime) return true
    return false
  }

  /** Whether an event that was skipped, as lost or as old, may have this Lamport time. */
  mayHaveSkipped(lamportTime: number): boolean {
    for (const { after, before } of this.#skipped)
      if (after < lamportTime && lamportTime < before) return true
    return false
  }

  noteSkipped(times: SkippedTimes): void {
    this.#skipped.push(times)
    if (this.#skipped.length > MAX_SKIPPED_RUNS) this.#skipped.shift()
  }

  findOrAdd(bytes: Uint8Array, start: number, end: number, processNumber: number): SenderSequence {
    const known = this.table.find(bytes, start, end, processNumber)
    if (known !== undefined) return known
    if (this.table.all.size >= MAX_SEQUENCES) this.#forgetOldest()
    return this.table.add(bytes.slice(start, end), processNumber)
  }

  /** Events up to this number are old, unless the start of the sequence is fixed already. */
  skipOld(sequence: SenderSequence, seq: number): void {
    if (sequence.hasStart || seq < sequence.first) return
    sequence.first = seq + 1
    if (sequence.parked.size > 0) this.started.add(sequence)
  }

  /** Starts delivery at `sequence.first`, the first event that is not old, unless it has started. */
  begin(sequence: SenderSequence): void {
    if (sequence.hasStart) return
    sequence.next = sequence.first
    // Requests for events get fresh deadlines.
    this.gaps.delete(sequence)
    if (sequence.parked.size > 0) this.started.add(sequence)
    this.#updateGap(sequence)
  }

  /** Whether there is room for an event, if it must wait. */
  hasRoom({ next, held, parked }: SenderSequence, seq: number): boolean {
    if (seq === next) return true
    if (this.held >= MAX_HELD_IN_ALL) return false
    return held.size + parked.size < MAX_HELD || seq < next + ALWAYS_HELD_AHEAD
  }

  /** Keeps an event of a sequence whose start is unknown. */
  park(sequence: SenderSequence, seq: number, event: ParkedEvent): void {
    sequence.parked.set(seq, event)
    this.held += 1
    this.noteNewest(sequence, seq)
  }

  /** Removes the parked events of a sequence, and returns them in order. */
  unpark(sequence: SenderSequence): ParkedEvent[] {
    const events = [...sequence.parked].sort(([a], [b]) => a - b).map(([, event]) => event)
    this.held -= events.length
    sequence.parked.clear()
    this.started.delete(sequence)
    return events
  }

  /** Accepts a new event of a sequence whose start is known. */
  take(event: SequencedEvent): void {
    const { sequence, seq } = event
    this.#extend(sequence, seq)
    if (seq === sequence.next && !this.#waits(sequence)) this.#deliver(event)
    else {
      sequence.held.set(seq, event)
      sequence.heldAt = this.#context.clock.now
      this.held += 1
    }
    this.#drain(sequence)
  }

  /** Records that the event with this sequence number exists. */
  noteNewest(sequence: SenderSequence, seq: number): void {
    this.#extend(sequence, seq)
    this.#updateGap(sequence)
  }

  /** Delivers the held events before a number, and reports the missing ones. */
  giveUp(sequence: SenderSequence, end: number): void {
    if (end <= sequence.next) return
    this.#extend(sequence, end - 1)
    for (const [seq, event] of [...sequence.held].sort(([a], [b]) => a - b)) {
      if (seq >= end) break
      this.#skipTo(sequence, seq)
      this.#release(event)
    }
    this.#skipTo(sequence, end)
    this.#drain(sequence)
  }

  /** Takes back everything that was believed about the numbers above `newest`. */
  retract(sequence: SenderSequence, newest: number): void {
    for (const waiting of [sequence.held, sequence.parked]) {
      const wrong = [...waiting.keys()].filter((seq) => seq > newest)
      for (const seq of wrong) waiting.delete(seq)
      this.held -= wrong.length
    }
    sequence.newest = newest
    sequence.pinged = undefined
    sequence.history.retract(newest)
    sequence.history.add(newest, this.#context.clock.now)
    const end = newest + 1
    if (sequence.first > end) {
      sequence.first = 1
      sequence.next = 0
    }
    // Genuine events may have been discarded because of the wrong number. Rewind, so that they are
    // requested again.
    else if (sequence.next > end)
      sequence.next = sequence.skippedTo > end ? Math.min(sequence.skippedFrom, end) : end
    if (sequence.skippedTo > end) sequence.skippedFrom = sequence.skippedTo = 0
    this.gaps.delete(sequence)
    this.#updateGap(sequence)
  }

  /** Ends the wait for the sender's previous process, if its time is up. */
  resume(sequence: SenderSequence): void {
    this.#drain(sequence)
  }

  #extend(sequence: SenderSequence, seq: number): void {
    if (seq <= sequence.newest) return
    const isFirst = sequence.newest === 0
    sequence.newest = seq
    sequence.history.add(seq, this.#context.clock.now)
    if (isFirst) this.#linkProcesses(sequence)
  }

  #deliver(event: SequencedEvent): void {
    const { sequence, lamportTime } = event
    sequence.next += 1
    sequence.deliveredTime = lamportTime
    if (sequence.skippedTimes !== undefined) sequence.skippedTimes.before = lamportTime
    sequence.skippedTimes = undefined
    if (sequence.isOvertaken(lamportTime) && event.source !== 'known') this.#listener.lose(sequence, 1)
    else this.#listener.deliver(event)
  }

  #release(event: SequencedEvent): void {
    event.sequence.held.delete(event.seq)
    this.held -= 1
    this.#deliver(event)
  }

  #skipTo(sequence: SenderSequence, seq: number): void {
    if (seq <= sequence.next) return
    this.#listener.lose(sequence, seq - sequence.next)
    if (sequence.skippedTo !== sequence.next) sequence.skippedFrom = sequence.next
    sequence.next = sequence.skippedTo = seq
    if (sequence.skippedTimes === undefined) {
      sequence.skippedTimes = { after: sequence.deliveredTime, before: 0 }
      this.noteSkipped(sequence.skippedTimes)
    }
    sequence.skippedTimes.before = this.#context.lamport.events.time
  }

  #drain(sequence: SenderSequence): void {
    if (!this.#waits(sequence))
      for (
        let event = sequence.held.get(sequence.next);
        event !== undefined;
        event = sequence.held.get(sequence.next)
      )
        this.#release(event)
    this.#updateGap(sequence)
  }

  /** Call this after each change of a sequence. */
  #updateGap(sequence: SenderSequence): void {
    if (sequence.hasGap) {
      const gap = this.gaps.get(sequence) ?? new EventGap(sequence, this.path)
      this.gaps.set(sequence, gap)
      return gap.extend(this.#context.clock.now)
    }
    this.gaps.delete(sequence)
    if (sequence.successor?.predecessor === sequence) this.#drain(sequence.successor)
  }

  /** Orders a new sequence among its sender's known sequences, by the times of their events. */
  #linkProcesses(sequence: SenderSequence): void {
    const name = toLatin(sequence.source)
    let earlier = this.latest.get(name)
    let later: SenderSequence | undefined
    let bySuccessor: Map<SenderSequence | undefined, SenderSequence> | undefined
    while (
      earlier !== undefined &&
      (this.isOwn(earlier) || sequence.history.firstAt < earlier.history.firstAt)
    ) {
      later = earlier
      bySuccessor ??= new Map([...this.table.all].map((one) => [one.successor, one]))
      earlier = bySuccessor.get(later)
    }
    if (earlier !== undefined) this.#link(earlier, sequence)
    if (later === undefined) this.latest.set(name, sequence)
    else this.#link(sequence, later)
  }

  #link(earlier: SenderSequence, later: SenderSequence): void {
    earlier.hasEnded = true
    earlier.successor = later
    // Local events never wait.
    if (this.isOwn(later)) return
    later.predecessor = earlier
    later.waitsUntil = this.#context.clock.now + PREDECESSOR_TIMEOUT_MS
  }

  /** Whether events of the sender's previous process are still to come. */
  #waits(sequence: SenderSequence): boolean {
    const { predecessor } = sequence
    if (predecessor === undefined) return false
    if (predecessor.hasGap && this.#context.clock.now < sequence.waitsUntil) return true
    sequence.predecessor = undefined
    this.#close(predecessor)
    return false
  }

  /** Reports everything that a sequence is missing as lost, if its start is known. */
  #close(sequence: SenderSequence): void {
    if (sequence.hasStart) this.giveUp(sequence, sequence.newest + 1)
  }

  #forgetOldest(): void {
    let oldest: SenderSequence | undefined
    for (const sequence of this.table.all)
      if (sequence !== this.#own && (oldest === undefined || sequence.history.lastAt < oldest.history.lastAt))
        oldest = sequence
    if (oldest === undefined) return
    this.unpark(oldest)
    this.#close(oldest)
    if (this.gaps.delete(oldest)) this.uncounted.suspect()
    this.table.remove(oldest)
    this.forgottenAt = Math.max(this.forgottenAt, oldest.history.lastAt)
    // Unlink the sequence, or the chain of its sender's processes would keep evicted ones in memory.
    oldest.predecessor = undefined
    const name = toLatin(oldest.source)
    if (this.latest.get(name) === oldest) this.latest.delete(name)
  }
}
