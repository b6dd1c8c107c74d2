/**
 * Responds to retransmission requests with the events that this member keeps, within a budget so
 * that it does not worsen a flood. A poll gets no events, but the sequence's history if it asks
 * where the sequence starts.
 */
import { isEqual } from '../../util/bytes.ts'
import { TokenBucket } from '../../util/rate-limits.ts'
import {
  type AgedWatermark,
  MAX_RESPONSE_EVENTS,
  RESPONSE_FRAME,
  type RepairRequest,
  type RepairResponse,
  writeRepairResponse,
} from '../../wire/messages/event-repair.ts'
import type { GossipContext } from '../context.ts'
import type { EventOrder } from './event-order.ts'
import type { KeptEvents } from './kept-events.ts'
import type { RepairRoutes } from './repair-routes.ts'
import type { SenderSequence, SequencedEvent } from './sender-sequence.ts'

/** The rate limit for retransmitted events. The peer requests the rest again. */
const BUDGET = { burst: 2_500, perSecond: 10_000 }
/** Bytes that a relay adds to a message, besides a name. */
const RELAY_FRAME_BYTES = 64
/**
 * Assumed latencies of a poll. The requester's first contact was earlier than it appears here by the
 * unknown latency, so the response has a watermark (see `send-history.ts`) for each order of magnitude.
 */
const LATENCIES_MS = [10, 100, 1_000]

export class EventResponder {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #kept: KeptEvents
  readonly #routes: RepairRoutes
  /** Receives the first local event that another member lacks. */
  readonly #onRequest: (seq: number) => void
  readonly #budget = new TokenBucket(BUDGET.burst, BUDGET.perSecond)

  constructor(
    context: GossipContext,
    order: EventOrder,
    kept: KeptEvents,
    routes: RepairRoutes,
    onRequest: (seq: number) => void,
  ) {
    this.#context = context
    this.#order = order
    this.#kept = kept
    this.#routes = routes
    this.#onRequest = onRequest
  }

  respond(request: RepairRequest): void {
    const { members, self } = this.#context
    const { from, source, processNumber, ranges, since, poll, isRelayed } = request
    if (this.#routes.rowOf(from) < 0) return
    const sequence = this.#order.table.find(source, 0, source.length, processNumber)
    const isOwn = this.#order.isOwn(sequence)
    const first = isOwn ? this.#kept.firstOwn || this.#order.own.next : 0
    const hasEnded = !isOwn && members.hasName(self.row, source, 0, source.length)
    const response: RepairResponse = {
      source,
      processNumber,
      first,
      hasEnded,
      events: [],
      poll,
      watermarks: [],
    }
    if (isOwn) this.#onRequest(since > 0 ? this.#order.own.next : ranges[0])
    if (poll > 0) {
      if (!isOwn && !hasEnded && !this.#canHelp(request, sequence)) return
      if (since > 0 && sequence?.isUndated === false)
        response.watermarks = this.#watermarksOf(sequence, since)
      return this.#routes.send(from, writeRepairResponse(response), isRelayed)
    }
    const found = isOwn ? this.#kept.ownWithin(ranges) : this.#kept.othersWithin(sequence, ranges)
    this.#sendEvents(request, response, this.#withinBudget(found))
  }

  /**
   * Whether to respond to a poll about another member's sequence. The requester sends its next
   * request to the responder, so a member that lacks the events stays silent.
   */
  #canHelp({ from, source, ranges, since }: RepairRequest, sequence: SenderSequence | undefined): boolean {
    const isFlowControl = isEqual(from, source)
    return isFlowControl || since > 0 || this.#kept.othersWithin(sequence, ranges).next().done !== true
  }

  /** The send history of a sequence, with extra watermarks near the requester's first contact. */
  #watermarksOf(sequence: SenderSequence, contactAgeMs: number): AgedWatermark[] {
    const { now } = this.#context.clock
    const { history, announced } = sequence
    const kept = this.#order.isOwn(sequence) ? this.#kept.own : this.#kept.others
    const watermarks = new Map(
      history.aged(now, Number.POSITIVE_INFINITY, announced).map(({ seq, ageMs }) => [seq, ageMs]),
    )
    for (const latencyMs of LATENCIES_MS) {
      const event = kept.newestBy(sequence, now - contactAgeMs - latencyMs)
      if (event === undefined || event.seq > announced) continue
      watermarks.set(event.seq, Math.max(watermarks.get(event.seq) ?? 0, Math.floor(now - event.at)))
    }
    return [...watermarks].sort(([a], [b]) => a - b).map(([seq, ageMs]) => ({ seq, ageMs }))
  }

  #withinBudget(found: Iterable<SequencedEvent>): Uint8Array[] {
    const { clock, counters } = this.#context
    const events: Uint8Array[] = []
    for (const { event } of found) {
      if (events.length === MAX_RESPONSE_EVENTS || !this.#budget.take(clock.now)) break
      events.push(event.bytes)
    }
    counters.add('events.repaired', events.length)
    return events
  }

  #sendEvents({ from, isRelayed }: RepairRequest, response: RepairResponse, events: Uint8Array[]): void {
    const send = (some: Uint8Array[]) =>
      this.#routes.send(from, writeRepairResponse({ ...response, events: some }), isRelayed)
    const frame = RESPONSE_FRAME.bytes + response.source.length + RELAY_FRAME_BYTES + from.length
    const room = this.#context.broadcasts.longest - frame
    let some: Uint8Array[] = []
    let used = 0
    for (const event of events) {
      const bytes = event.length + RESPONSE_FRAME.perEvent
      if (used + bytes > room && some.length > 0) {
        send(some)
        some = []
        used = 0
      }
      // An event that is too large to be wrapped in a response is sent as a plain event message.
      if (bytes > room) this.#routes.send(from, event, false)
      else {
        some.push(event)
        used += bytes
      }
    }
    const hasContent = response.hasEnded || response.first > 0
    if (some.length > 0 || (events.length === 0 && hasContent)) send(some)
  }
}
