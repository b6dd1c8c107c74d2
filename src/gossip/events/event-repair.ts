/**
 * Recovers events that gossip has not brought. Their sender is asked first, then also through a
 * relay, and other members, which keep the last events of all senders. `event-gap.ts` decides when.
 */

import type { TimedPart } from '../../actors/actor.ts'
import { toLatin } from '../../util/bytes.ts'
import { type EventAnswer, type NewestEvents, writeEventQuestion } from '../../wire/messages/event-series.ts'
import type { GossipContext } from '../context.ts'
import type { EventGap, Route } from './event-gap.ts'
import type { EventOrder } from './event-order.ts'
import type { EventSeries } from './event-series.ts'
import type { RepairRoutes } from './repair-routes.ts'
import type { StreamStarts } from './stream-starts.ts'

/** Probes without a response until other members are probed too, and until a relay is tried. */
const OTHERS_AFTER_PROBES = 2
const RELAY_AFTER_PROBES = 2
/** A larger request is repeated only after a probe, because it could add to an overload. */
const MAX_REPEATED_EVENTS = 16

export interface RepairedEvents {
  /** Takes an event that was requested. */
  take(message: Uint8Array): void
  /** The Lamport time of the join, for members of version 0.3. */
  joinTime(): number
  /** Takes the response to a probe about the stream of this process. */
  confirm(probe: number): void
}

export class EventRepair implements TimedPart {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #starts: StreamStarts
  readonly #routes: RepairRoutes
  readonly #events: RepairedEvents
  #lastProbe = 0

  constructor(
    context: GossipContext,
    order: EventOrder,
    starts: StreamStarts,
    routes: RepairRoutes,
    events: RepairedEvents,
  ) {
    this.#context = context
    this.#order = order
    this.#starts = starts
    this.#routes = routes
    this.#events = events
  }

  get wakeAt(): number {
    let first = Number.POSITIVE_INFINITY
    for (const gap of this.#order.gaps.values()) first = Math.min(first, gap.wakeAt)
    return first
  }

  wake(): void {
    const { clock, counters } = this.#context
    const { now } = clock
    for (const [series, gap] of [...this.#order.gaps]) {
      if (gap.wakeAt > now) continue
      this.#expire(series, gap)
      if (this.#order.gaps.get(series) !== gap) continue
      const missed = gap.request(now)
      counters.add('events.missed', sizeOf(missed))
      this.#request(series, gap, missed)
      this.#probe(series, gap, gap.probe(now))
    }
  }

  onAnswer({ source, processNumber, first, hasEnded, events, probe, marks }: EventAnswer): void {
    const order = this.#order
    const series = order.table.find(source, 0, source.length, processNumber)
    if (series === undefined) return
    if (order.isOwn(series)) return this.#events.confirm(probe)
    // Only the sender names a first event.
    if (hasEnded || first > 0) series.hasEnded = hasEnded
    if (marks.length > 0) this.#starts.learn(series, marks, first > 0 ? 'sender' : 'peer')
    // A sender of version 0.3 has no history. It names its first event since the Lamport time of the join.
    else if (first > 0 && probe === 0) order.begin(series, first)
    if (series.first > 0) order.giveUp(series, first)
    if (events.length > 0) order.gaps.get(series)?.onEvents(this.#context.clock.now)
    for (const event of events) this.#events.take(event)
    const gap = order.gaps.get(series)
    if (gap !== undefined) this.#request(series, gap, gap.onProbeResponse(probe, this.#context.clock.now))
  }

  onNewest({ from, newest }: NewestEvents): void {
    const order = this.#order
    const peer = this.#routes.addPeer(from)
    // The first state will list these streams.
    if (!this.#starts.hasState) return
    for (const [index, { source, processNumber, number }] of newest.entries()) {
      if (number === 0) continue
      // An unknown stream would be taken for the newest one. A state will list it with its age.
      const isPrevious = index > 0 && toLatin(source) === toLatin(newest[0].source)
      if (isPrevious && order.table.find(source, 0, source.length, processNumber) === undefined) continue
      const series = order.findOrAdd(source, 0, source.length, processNumber)
      if (order.isOwn(series) || number <= series.newest) continue
      series.witness = peer
      order.hear(series, number)
    }
  }

  #expire(series: EventSeries, gap: EventGap): void {
    this.#order.resume(series)
    const until = gap.expiredUntil(this.#context.clock.now)
    if (until === 0) return
    if (series.first === 0) this.#starts.guess(series, this.#events.joinTime())
    else this.#order.giveUp(series, until + 1)
  }

  #request(series: EventSeries, gap: EventGap, numbers: number[]): void {
    if (numbers.length === 0) return
    const other = this.#isGone(series) ? this.#routeToOther(series, series.witness) : undefined
    this.#send(series, gap.route ?? other ?? directRoute(series), numbers, 0)
  }

  #probe(series: EventSeries, gap: EventGap, numbers: number[]): void {
    if (numbers.length === 0) return
    if (gap.hasSeenLoss && sizeOf(numbers) <= MAX_REPEATED_EVENTS) this.#request(series, gap, numbers)
    const { silentProbes } = gap
    const routes: (Route | undefined)[] = [directRoute(series)]
    if (silentProbes > RELAY_AFTER_PROBES) routes.push({ ...directRoute(series), isRelayed: true })
    if (silentProbes > OTHERS_AFTER_PROBES || this.#isGone(series))
      routes.push(this.#routeToOther(series, silentProbes % 2 === 1 ? series.witness : undefined))
    for (const route of routes) {
      if (route === undefined) continue
      this.#lastProbe += 1
      gap.onProbeSent(this.#lastProbe, route, this.#context.clock.now)
      this.#send(series, route, numbers, this.#lastProbe)
    }
  }

  #isGone({ hasEnded, source }: EventSeries): boolean {
    return hasEnded || !this.#routes.isRunning(source)
  }

  #routeToOther({ source }: EventSeries, preferred: Uint8Array | undefined): Route | undefined {
    const peer = this.#routes.otherThan(source, preferred)
    return peer === undefined ? undefined : { peer, isRelayed: false }
  }

  #send(series: EventSeries, { peer, isRelayed }: Route, numbers: number[], probe: number): void {
    const { members, self, counters } = this.#context
    const { source, processNumber } = series
    const since = series.first === 0 ? this.#events.joinTime() : 0
    const from = members.name(self.row)
    counters.add('events.asked')
    const question = writeEventQuestion({ from, source, processNumber, numbers, since, probe, isRelayed })
    this.#routes.send(peer, question, isRelayed)
  }
}

function sizeOf(ranges: readonly number[]): number {
  return ranges.reduce((sum, number, i) => (i % 2 === 0 ? sum - number : sum + number + 1), 0)
}

function directRoute({ source }: EventSeries): Route {
  return { peer: source, isRelayed: false }
}
