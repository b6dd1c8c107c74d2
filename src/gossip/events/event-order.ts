/**
 * Delivers the events of each sender once and in order. An event waits only while an earlier one of
 * the same sender is missing. Events that cannot be recovered are reported in their place.
 *
 * `stream-starts.ts` decides where each stream begins. Until then its events are parked.
 */
import { toLatin } from '../../util/bytes.ts'
import type { GossipContext } from '../context.ts'
import { EventGap, type RepairLink } from './event-gap.ts'
import type { EventSeries, NumberedEvent, ParkedEvent } from './event-series.ts'
import { MAX_SERIES, SeriesTable } from './series-table.ts'

/**
 * Events that are held or parked: for each stream, and in all. Further ones are dropped, and
 * requested later.
 */
const MAX_HELD = 8_192
const MAX_HELD_IN_ALL = 32_768
/** Events this close to the next one are always held: responses to requests must not be dropped. */
const ALWAYS_HELD_AHEAD = 512
/** How long the events of a new process wait for those of the previous one. */
const PREDECESSOR_TIMEOUT_MS = 2_500

export interface OrderListener {
  /** Gets the events in order. */
  deliver(event: NumberedEvent): void
  /** So many events of a sender are missing before the next one. */
  lose(series: EventSeries, count: number): void
}

export class EventOrder {
  readonly table = new SeriesTable()
  /** The streams with undelivered events, or whose start is unknown. */
  readonly gaps = new Map<EventSeries, EventGap>()
  readonly link: RepairLink = { roundTripMs: 0, hasState: false }
  /** The last process of each sender, by name. */
  readonly latest = new Map<string, EventSeries>()
  /** Streams whose start is known now, and whose parked events are to be applied. */
  readonly started = new Set<EventSeries>()
  /** The time of the last event of any stream that was forgotten. */
  forgottenAt = Number.NEGATIVE_INFINITY
  /** Events that are held or parked. */
  held = 0
  readonly #context: GossipContext
  readonly #listener: OrderListener
  #own: EventSeries | undefined

  constructor(context: GossipContext, listener: OrderListener) {
    this.#context = context
    this.#listener = listener
  }

  /** The stream of this process. */
  get own(): EventSeries {
    if (this.#own !== undefined) return this.#own
    const { members, self, random } = this.#context
    const name = members.name(self.row)
    this.#own = this.findOrAdd(name, 0, name.length, 1 + random.below(0xffff_ffff))
    this.begin(this.#own, 1)
    return this.#own
  }

  isOwn(series: EventSeries | undefined): boolean {
    return series !== undefined && series === this.#own
  }

  /** Whether there are senders besides this process. */
  get hasOthers(): boolean {
    return this.table.all.size > (this.#own === undefined ? 0 : 1)
  }

  findOrAdd(bytes: Uint8Array, start: number, end: number, processNumber: number): EventSeries {
    const known = this.table.find(bytes, start, end, processNumber)
    if (known !== undefined) return known
    if (this.table.all.size >= MAX_SERIES) this.#forgetOldest()
    return this.table.add(bytes.slice(start, end), processNumber)
  }

  /** Sets the first event that this member must deliver or report, unless it is set already. */
  begin(series: EventSeries, first: number): void {
    if (series.first > 0) return
    series.first = series.next = first
    // The requests for events get their own deadlines.
    this.gaps.delete(series)
    if (series.parked.size > 0) this.started.add(series)
    this.#check(series)
  }

  /** Whether there is room for an event, if it must wait. */
  hasRoom({ next, held, parked }: EventSeries, number: number): boolean {
    if (number === next) return true
    if (this.held >= MAX_HELD_IN_ALL) return false
    return held.size + parked.size < MAX_HELD || number < next + ALWAYS_HELD_AHEAD
  }

  /** Keeps an event of a stream whose start is unknown. */
  park(series: EventSeries, number: number, event: ParkedEvent): void {
    series.parked.set(number, event)
    this.held += 1
    this.hear(series, number)
  }

  /** Removes the parked events of a stream, and returns them in order. */
  unpark(series: EventSeries): ParkedEvent[] {
    const events = [...series.parked].sort(([a], [b]) => a - b).map(([, event]) => event)
    this.held -= events.length
    series.parked.clear()
    this.started.delete(series)
    return events
  }

  /** A new event of a stream whose start is known. */
  take(event: NumberedEvent): void {
    const { series, number } = event
    this.#extend(series, number)
    if (number === series.next && !this.#waits(series)) this.#deliver(event)
    else {
      series.held.set(number, event)
      this.held += 1
    }
    this.#drain(series)
  }

  /** The event with this number exists. */
  hear(series: EventSeries, number: number): void {
    this.#extend(series, number)
    this.#check(series)
  }

  /** Delivers the held events before a number, and reports the missing ones. */
  giveUp(series: EventSeries, end: number): void {
    if (end <= series.next) return
    this.#extend(series, end - 1)
    for (const [number, event] of [...series.held].sort(([a], [b]) => a - b)) {
      if (number >= end) break
      this.#skipTo(series, number)
      this.#release(event)
    }
    this.#skipTo(series, end)
    this.#drain(series)
  }

  /** Ends the wait for the sender's previous process, if its time is up. */
  resume(series: EventSeries): void {
    this.#drain(series)
  }

  #extend(series: EventSeries, number: number): void {
    if (number <= series.newest) return
    const isFirst = series.newest === 0
    series.newest = number
    series.history.add(number, this.#context.clock.now)
    if (isFirst) this.#linkProcesses(series)
  }

  #deliver(event: NumberedEvent): void {
    const { series, lamportTime } = event
    series.next += 1
    series.deliveredTime = lamportTime
    // If a later process of the sender has delivered a later event, this one would be out of order.
    let later = series.successor
    while (later !== undefined && later.deliveredTime <= lamportTime) later = later.successor
    const isTooLate = later !== undefined && event.source !== 'known'
    if (isTooLate) this.#listener.lose(series, 1)
    else this.#listener.deliver(event)
  }

  #release(event: NumberedEvent): void {
    event.series.held.delete(event.number)
    this.held -= 1
    this.#deliver(event)
  }

  #skipTo(series: EventSeries, number: number): void {
    if (number > series.next) this.#listener.lose(series, number - series.next)
    series.next = number
  }

  #drain(series: EventSeries): void {
    if (!this.#waits(series))
      for (
        let event = series.held.get(series.next);
        event !== undefined;
        event = series.held.get(series.next)
      )
        this.#release(event)
    this.#check(series)
  }

  /** To be called after each change of a stream. */
  #check(series: EventSeries): void {
    if (series.hasGap) {
      const gap = this.gaps.get(series) ?? new EventGap(series, this.link)
      this.gaps.set(series, gap)
      return gap.extend(this.#context.clock.now)
    }
    this.gaps.delete(series)
    if (series.successor?.predecessor === series) this.#drain(series.successor)
  }

  /** Puts a new stream among the known ones of its sender, by the times of their events. */
  #linkProcesses(series: EventSeries): void {
    const name = toLatin(series.source)
    let earlier = this.latest.get(name)
    let later: EventSeries | undefined
    let bySuccessor: Map<EventSeries | undefined, EventSeries> | undefined
    while (
      earlier !== undefined &&
      (this.isOwn(earlier) || series.history.firstAt < earlier.history.firstAt)
    ) {
      later = earlier
      bySuccessor ??= new Map([...this.table.all].map((one) => [one.successor, one]))
      earlier = bySuccessor.get(later)
    }
    if (earlier !== undefined) this.#link(earlier, series)
    if (later === undefined) this.latest.set(name, series)
    else this.#link(series, later)
  }

  #link(earlier: EventSeries, later: EventSeries): void {
    earlier.hasEnded = true
    earlier.successor = later
    // Own events wait for nothing.
    if (this.isOwn(later)) return
    later.predecessor = earlier
    later.waitsUntil = this.#context.clock.now + PREDECESSOR_TIMEOUT_MS
  }

  /** Whether events of the sender's previous process are still to come. */
  #waits(series: EventSeries): boolean {
    const { predecessor } = series
    if (predecessor === undefined) return false
    if (predecessor.hasGap && this.#context.clock.now < series.waitsUntil) return true
    series.predecessor = undefined
    this.#close(predecessor)
    return false
  }

  /** Gives up all that is missing of a stream, if its start is known. */
  #close(series: EventSeries): void {
    if (series.first > 0) this.giveUp(series, series.newest + 1)
  }

  #forgetOldest(): void {
    let oldest: EventSeries | undefined
    for (const series of this.table.all)
      if (series !== this.#own && (oldest === undefined || series.history.lastAt < oldest.history.lastAt))
        oldest = series
    if (oldest === undefined) return
    this.unpark(oldest)
    this.#close(oldest)
    this.gaps.delete(oldest)
    this.table.remove(oldest)
    this.forgottenAt = Math.max(this.forgottenAt, oldest.history.lastAt)
    // A chain of processes would keep forgotten streams in memory.
    oldest.predecessor = undefined
    const name = toLatin(oldest.source)
    if (this.latest.get(name) === oldest) this.latest.delete(name)
  }
}
