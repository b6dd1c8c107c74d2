/**
 * Recovers events that gossip did not deliver, by negative acknowledgement. Their sender is asked
 * first, then also through a relay, and then other members, which keep the recent events of all
 * senders. `event-gap.ts` decides when.
 */

import type { TimedPart } from '../../mail/actor.ts'
import { isEqual, toLatin } from '../../util/bytes.ts'
import { TokenBucket } from '../../util/rate-limits.ts'
import { parseIp } from '../../wire/address.ts'
import {
  type NewestEvents,
  type RepairResponse,
  writeRepairRequest,
} from '../../wire/messages/event-repair.ts'
import type { GossipContext } from '../context.ts'
import type { EventGap, Route } from './event-gap.ts'
import type { EventOrder } from './event-order.ts'
import type { RepairRoutes } from './repair-routes.ts'
import type { SenderStream } from './sender-stream.ts'
import { StreamChecks } from './stream-checks.ts'
import type { StreamStarts } from './stream-starts.ts'

/** Polls without a response until other members are polled too, and until a relay is tried. */
const OTHERS_AFTER_POLLS = 2
const RELAY_AFTER_POLLS = 2
/** Gossip lists most senders within this many polls. After that, a push/pull has to. */
const MEET_AFTER_POLLS = 5
const MEET_INTERVAL_MS = 5_000
/** A larger request is repeated only after a poll, because it could add to an overload. */
const MAX_REPEATED_EVENTS = 16
/**
 * The rate limit for all requests and polls about senders that are gone. One state can list
 * thousands of them, while a running member has one stream. Further messages count as lost packets.
 */
const GONE_BUDGET = { burst: 2_000, perSecond: 500 }
/** The number in a sender's ping is normally no older than this. */
const MAX_PING_LAG_MS = 2_000

export interface RepairedEvents {
  /** Accepts an event that was requested. */
  take(message: Uint8Array): void
  /** Handles the response to a poll about this process's stream. */
  confirm(poll: number): void
  /** Starts a push/pull with a member that is not listed. */
  meet(name: Uint8Array, ip: string, port: number): void
}

export class EventRepair implements TimedPart {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #starts: StreamStarts
  readonly #routes: RepairRoutes
  readonly #events: RepairedEvents
  readonly #checks: StreamChecks
  readonly #goneBudget = new TokenBucket(GONE_BUDGET.burst, GONE_BUDGET.perSecond)
  #lastPoll = 0
  /** A ping of an unlisted member starts a push/pull between these two times. */
  #meetFrom = 0
  #meetUntil = 0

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
    this.#checks = new StreamChecks(context, order)
  }

  get wakeAt(): number {
    let first = Number.POSITIVE_INFINITY
    for (const gap of this.#order.gaps.values()) first = Math.min(first, gap.wakeAt)
    return first
  }

  wake(): void {
    const { clock, counters } = this.#context
    const { now } = clock
    for (const [stream, gap] of [...this.#order.gaps]) {
      if (gap.wakeAt > now) continue
      this.#expire(stream, gap)
      if (this.#order.gaps.get(stream) !== gap) continue
      const missed = gap.request(now)
      counters.add('events.missed', sizeOf(missed))
      this.#request(stream, gap, missed)
      this.#poll(stream, gap, gap.poll(now))
    }
  }

  onAnswer(response: RepairResponse): void {
    const { source, processNumber, first, hasEnded, events, poll, marks } = response
    const order = this.#order
    const stream = order.table.find(source, 0, source.length, processNumber)
    if (stream === undefined) return
    if (order.isOwn(stream)) return this.#events.confirm(poll)
    // Only the sender names a first event.
    if (hasEnded || first > 0) stream.hasEnded = hasEnded
    if (first > 0) this.#checks.onHistory(stream, poll, marks)
    if (marks.length > 0) this.#starts.learn(stream, marks, first > 0 || stream.hasEnded)
    else if (first > 0 && poll === 0 && stream.next === 0) return this.#beginWithoutHistory(stream)
    if (stream.next > 0 && first > 0) this.#onOldestKept(stream, response)
    if (events.length > 0) order.gaps.get(stream)?.onEvents(this.#context.clock.now)
    for (const event of events) this.#events.take(event)
    const gap = order.gaps.get(stream)
    if (gap !== undefined) this.#request(stream, gap, gap.onPollResponse(poll, this.#context.clock.now))
  }

  /** Asks a sender whether its stream has really got as far as this member believes. */
  check(stream: SenderStream): void {
    if (!this.#checks.begin(stream, this.#lastPoll + 1)) return
    this.#lastPoll += 1
    const ranges = [stream.newest, stream.newest]
    this.#send(stream, directRoute(stream), ranges, this.#lastPoll, this.#starts.ageMs)
  }

  onNewest({ from, ip, port, newest }: NewestEvents): void {
    const order = this.#order
    const peer = this.#routes.addPeer(from)
    this.#meetIfUnlisted(peer, ip, port)
    // The first state will list these streams.
    if (!this.#starts.hasState) return
    for (const [index, { source, processNumber, seq }] of newest.entries()) {
      if (seq === 0) continue
      // An unknown stream would be mistaken for the newest one. A state will list it with its age.
      const isPrevious = index > 0 && toLatin(source) === toLatin(newest[0].source)
      if (isPrevious && order.table.find(source, 0, source.length, processNumber) === undefined) continue
      const stream = order.findOrAdd(source, 0, source.length, processNumber)
      if (!order.isOwn(stream)) this.#onReported(stream, seq, peer)
    }
  }

  /** The pinging member lists this one, so its periodic push/pull would come anyway, but later. */
  #meetIfUnlisted(name: Uint8Array, ip: string, port: number): void {
    const { now } = this.#context.clock
    if (now < this.#meetFrom || now >= this.#meetUntil || this.#routes.rowOf(name) >= 0) return
    this.#meetFrom = now + MEET_INTERVAL_MS
    if (parseIp(ip) !== undefined) this.#events.meet(name, ip, port)
  }

  #onReported(stream: SenderStream, seq: number, peer: Uint8Array): void {
    if (seq > stream.newest) {
      stream.witness = peer
      return this.#order.noteNewest(stream, seq)
    }
    const expected = stream.history.sentBefore(this.#context.clock.now - MAX_PING_LAG_MS)
    if (seq < expected && isEqual(peer, stream.source)) this.check(stream)
  }

  /** A sender that keeps no history has the guarantees of a Serf agent: Lamport times decide. */
  #beginWithoutHistory(stream: SenderStream): void {
    let first = stream.newest + 1
    for (const [seq, { looksNew }] of stream.parked) if (looksNew) first = Math.min(first, seq)
    this.#order.skipOld(stream, first - 1)
    this.#order.begin(stream)
  }

  /** The sender has named the first event that it still has. */
  #onOldestKept(stream: SenderStream, { first, events, poll }: RepairResponse): void {
    const isWithheld = poll === 0 && events.length === 0 && first <= stream.next && stream.hasGap
    if (isWithheld) return this.check(stream)
    // Events that only this response implies are requested first, in case the number is wrong.
    this.#order.giveUp(stream, Math.min(first, stream.newest + 1))
    this.#order.noteNewest(stream, first - 1)
  }

  #expire(stream: SenderStream, gap: EventGap): void {
    this.#order.resume(stream)
    const until = gap.expiredUntil(this.#context.clock.now)
    if (until === 0) return
    if (stream.next === 0) this.#order.begin(stream)
    else this.#order.giveUp(stream, until + 1)
  }

  #request(stream: SenderStream, gap: EventGap, ranges: number[]): void {
    if (ranges.length === 0) return
    const other = this.#isGone(stream) ? this.#routeToOther(stream, stream.witness) : undefined
    this.#send(stream, gap.route ?? other ?? directRoute(stream), ranges, 0)
  }

  #poll(stream: SenderStream, gap: EventGap, ranges: number[]): void {
    if (ranges.length === 0) return
    if (gap.hasSeenLoss && sizeOf(ranges) <= MAX_REPEATED_EVENTS) this.#request(stream, gap, ranges)
    const { silentPolls } = gap
    if (this.#starts.awaitsMembers(stream)) {
      gap.postpone()
      if (silentPolls > MEET_AFTER_POLLS) this.#meetUntil = this.#context.clock.now + MEET_INTERVAL_MS
    }
    const routes: (Route | undefined)[] = [directRoute(stream)]
    if (silentPolls > RELAY_AFTER_POLLS) routes.push({ ...directRoute(stream), isRelayed: true })
    if (silentPolls > OTHERS_AFTER_POLLS || this.#isGone(stream))
      routes.push(this.#routeToOther(stream, silentPolls % 2 === 1 ? stream.witness : undefined))
    for (const route of routes) {
      if (route === undefined) continue
      this.#lastPoll += 1
      gap.onPollSent(this.#lastPoll, route, this.#context.clock.now)
      this.#send(stream, route, ranges, this.#lastPoll)
    }
  }

  #isGone({ hasEnded, source }: SenderStream): boolean {
    return hasEnded || !this.#routes.isRunning(source)
  }

  #routeToOther({ source }: SenderStream, preferred: Uint8Array | undefined): Route | undefined {
    const peer = this.#routes.otherThan(source, preferred)
    return peer === undefined ? undefined : { peer, isRelayed: false }
  }

  #send(
    stream: SenderStream,
    { peer, isRelayed }: Route,
    ranges: number[],
    poll: number,
    since = stream.next === 0 ? this.#starts.ageMs : 0,
  ): void {
    const { members, self, counters, clock } = this.#context
    if (this.#routes.rowOf(peer) < 0) return
    if (this.#isGone(stream) && !this.#goneBudget.take(clock.now))
      return counters.add('drop.event-repair-rate')
    const { source, processNumber } = stream
    const from = members.name(self.row)
    counters.add('events.asked')
    const request = writeRepairRequest({
      from,
      source,
      processNumber,
      ranges,
      since,
      poll,
      isRelayed,
    })
    this.#routes.send(peer, request, isRelayed)
  }
}

function sizeOf(ranges: readonly number[]): number {
  return ranges.reduce((sum, seq, i) => (i % 2 === 0 ? sum - seq : sum + seq + 1), 0)
}

function directRoute({ source }: SenderStream): Route {
  return { peer: source, isRelayed: false }
}
