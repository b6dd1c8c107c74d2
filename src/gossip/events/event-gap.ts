/**
 * Decides when the missing events of one sequence are requested, and when they count as lost.
 *
 * A missing event is left to gossip for a moment and then requested once. If it does not arrive,
 * either a packet was lost or the peer is merely slow, and repeating the request would add to an
 * overload. So a poll follows, whose response carries no events. Responses keep their order, so
 * anything that is still missing when a poll returns was lost, and is requested again.
 *
 *     request 5-8 ........ poll .... poll ........ response to a poll, request 5-8
 *
 * On a lossy network this takes two consecutive round trips, which rarely both succeed. Once a
 * poll has shown loss, a small request is therefore repeated with each further poll.
 *
 * Each missing event has its own deadline, counted from when it was detected. Timing out one after
 * another, the gaps of a long partition would take hours.
 */
import { backoffDelay } from '../../util/backoff.ts'
import type { SenderSequence } from './sender-sequence.ts'

/** How long a gap is left to gossip, which closes nearly all of them. */
const HOLD_MS = 80
/** A shorter hold once this many later events are waiting behind the gap. */
const OVERTAKEN = { by: 8, holdMs: 50 }
/** The delay before a poll. It doubles after `POLLS_BEFORE_BACKOFF` polls without a response. */
const POLL_AFTER_MS = 100
const POLLS_BEFORE_BACKOFF = 4
const MAX_POLL_AFTER_MS = 1_600
/** On a lossy network, silence means lost polls, and a long backoff would leave too few attempts. */
const MAX_LOSSY_POLL_AFTER_MS = 200
/** The time between two requests for different events. */
const PACE_MS = 20
/** After this time, the missing events count as lost. */
const TIMEOUT_MS = 10_000
/**
 * The timeout in three cases: the start of the sequence is unknown, the sender has exited, or no
 * member responds while later events wait behind the gap.
 */
const SHORT_TIMEOUT_MS = 2_000
/** Each timeout is extended by this many round trips. */
const TIMEOUT_ROUND_TRIPS = 4
/** A response with events extends the timeout by this much. */
const RESPONDING_MS = 1_000
/** Gaps that are detected within this time share a deadline. */
const DEADLINE_BATCH_MS = 10
/** Events that are requested and have not arrived. More would overflow this member's queues. */
const MAX_IN_FLIGHT = 512
/** Ranges in a request, so that it fits in a packet. */
const MAX_RANGES = 200
/** Polls whose response is still accepted. Beyond this, the oldest is evicted. */
const MAX_POLLS = 24
/** One slow response must not delay all repair for long. */
const MAX_ROUND_TRIP_MS = 2_000
/** The smoothing weight of a round trip below the estimate. A longer one counts fully. */
const RECOVERY_WEIGHT = 0.25

/** The route to a member that can send the missing events. */
export interface Route {
  /** Name of the member. */
  readonly peer: Uint8Array
  /** Whether a third member relays the request and the response. */
  readonly isRelayed: boolean
}

/** What the gaps of all sequences share. */
export interface RepairPath {
  /** The recent round-trip time of polls. It grows when members are overloaded. */
  roundTripMs: number
}

interface Poll {
  readonly id: number
  readonly route: Route
  readonly sentAt: number
  /** The highest sequence number requested before this poll; 0 once the lost events were requested again. */
  covers: number
}

export class EventGap {
  /** Where requests go; undefined for directly to the sender. */
  route: Route | undefined
  /** Rounds of polls since the last response. */
  silentPolls = 0
  /** Whether the response to a poll has shown that a request or its response was lost. */
  hasSeenLoss = false
  readonly #sequence: SenderSequence
  readonly #path: RepairPath
  /** The highest known sequence numbers, with the times at which they were detected. */
  readonly #detected: { seq: number; at: number }[] = []
  /** How many entries of `#detected` have waited long enough for gossip, and may be requested. */
  #due = 0
  #requestedUntil = 0
  #hasNewHoles = false
  #requestAt = 0
  #pollAt = 0
  #polls: Poll[] = []
  #extendedUntil = Number.NEGATIVE_INFINITY

  constructor(sequence: SenderSequence, path: RepairPath) {
    this.#sequence = sequence
    this.#path = path
  }

  /** Events up to `sequence.newest` exist. */
  extend(now: number): void {
    const { newest: seq, next } = this.#sequence
    this.#forget(next - 1)
    const last = this.#detected.at(-1)
    if (last?.seq === seq) return
    if (last !== undefined && now < last.at + DEADLINE_BATCH_MS) last.seq = seq
    else this.#detected.push({ seq, at: now })
  }

  /** When `expiredUntil`, `request` or `poll` may return something. */
  get wakeAt(): number {
    const waiting = this.#detected.at(this.#due)
    const { hasStart, next } = this.#sequence
    return Math.min(
      this.#expiresAt,
      this.#nextPollAt,
      hasStart && waiting !== undefined ? waiting.at + this.#holdMs : Number.POSITIVE_INFINITY,
      this.#dueUntil > Math.max(this.#requestedUntil, next - 1) ? this.#requestAt : Number.POSITIVE_INFINITY,
    )
  }

  /** The sequence number up to which missing events have timed out; 0 if none has. */
  expiredUntil(now: number): number {
    if (now < this.#expiresAt) return 0
    const timeout = this.#timeoutMs
    const until = this.#detected.findLast(({ at }) => now >= at + timeout)?.seq ?? 0
    this.#forget(until)
    return until
  }

  /** The events to request now, as pairs of a first and a last number. */
  request(now: number): number[] {
    const { hasStart, next } = this.#sequence
    if (!hasStart) return []
    while (this.#due < this.#detected.length && this.#detected[this.#due].at + this.#holdMs <= now)
      this.#due += 1
    const first = Math.max(next, this.#requestedUntil + 1)
    if (now < this.#requestAt || this.#dueUntil < first) return []
    if (!this.#isWaitingForResponse) this.#pollAt = now + this.#pollAfterMs
    this.#requestAt = now + PACE_MS
    const { ranges, end } = this.#missing(first, this.#dueUntil, MAX_IN_FLIGHT - this.#inFlight)
    this.#requestedUntil = end - 1
    // Several holes found at different times indicate a lossy network. A partition leaves only one.
    this.#hasNewHoles ||= this.#due > 1 && this.#missing(next, end - 1, MAX_IN_FLIGHT).ranges.length > 2
    return ranges
  }

  /**
   * The events to name in a round of polls, if one is due. While the start of the sequence is
   * unknown, polls ask for it.
   */
  poll(now: number): number[] {
    if (now < this.#nextPollAt) return []
    const { hasStart, next, newest } = this.#sequence
    this.silentPolls += 1
    this.#pollAt = now + this.#pollAfterMs
    return hasStart ? this.#missing(next, this.#requestedUntil, MAX_IN_FLIGHT).ranges : [newest, newest]
  }

  onPollSent(id: number, route: Route, now: number): void {
    this.#polls.push({ id, route, sentAt: now, covers: this.#requestedUntil })
    if (this.#polls.length > MAX_POLLS) this.#polls.shift()
  }

  /** Returns the events that the response to a poll shows to be lost. */
  onPollResponse(id: number, now: number): number[] {
    const poll = this.#polls.find((one) => one.id === id)
    if (poll === undefined) return []
    const path = this.#path
    const sample = Math.min(MAX_ROUND_TRIP_MS, now - poll.sentAt)
    path.roundTripMs = Math.max(sample, path.roundTripMs + RECOVERY_WEIGHT * (sample - path.roundTripMs))
    // A response that settles the start replaces this gap.
    if (!this.#sequence.hasStart) return []
    this.silentPolls = 0
    const lost = this.#missing(this.#sequence.next, poll.covers, MAX_IN_FLIGHT).ranges
    if (lost.length === 0) return lost
    for (const one of this.#polls) one.covers = 0
    this.route = poll.route
    this.hasSeenLoss = true
    this.#pollAt = now + this.#pollAfterMs
    return lost
  }

  /** A response has brought events. */
  onEvents(now: number): void {
    this.#extendedUntil = now + RESPONDING_MS
    this.silentPolls = 0
    this.#pollAt = now + this.#pollAfterMs
  }

  /** Postpones the timeout until after the next two polls. */
  postpone(): void {
    this.#extendedUntil = this.#pollAt + SHORT_TIMEOUT_MS
  }

  get #isWaitingForResponse(): boolean {
    return !this.#sequence.hasStart || this.#requestedUntil >= this.#sequence.next
  }

  get #nextPollAt(): number {
    return this.#isWaitingForResponse ? this.#pollAt : Number.POSITIVE_INFINITY
  }

  get #inFlight(): number {
    const sequence = this.#sequence
    let count = 0
    for (let seq = sequence.next; seq <= this.#requestedUntil; seq++) if (sequence.lacks(seq)) count++
    return count
  }

  get #dueUntil(): number {
    return this.#due === 0 ? 0 : this.#detected[this.#due - 1].seq
  }

  /** How long a gap is left to gossip. If responses are slow, gossip is slow too, so it gets longer. */
  get #holdMs(): number {
    return (this.#sequence.held.size < OVERTAKEN.by ? HOLD_MS : OVERTAKEN.holdMs) + this.#path.roundTripMs
  }

  get #pollAfterMs(): number {
    const failures = Math.max(0, this.silentPolls - POLLS_BEFORE_BACKOFF)
    const maxMs = this.#isLossy ? MAX_LOSSY_POLL_AFTER_MS : MAX_POLL_AFTER_MS
    return backoffDelay(failures, POLL_AFTER_MS, maxMs) + this.#path.roundTripMs
  }

  get #isLossy(): boolean {
    return this.hasSeenLoss || this.#hasNewHoles
  }

  get #timeoutMs(): number {
    const { hasEnded, hasStart, held } = this.#sequence
    const isUnreachable = !this.#isLossy && this.silentPolls > POLLS_BEFORE_BACKOFF
    const isShort = hasEnded || !hasStart || (isUnreachable && held.size > 0)
    return (isShort ? SHORT_TIMEOUT_MS : TIMEOUT_MS) + TIMEOUT_ROUND_TRIPS * this.#path.roundTripMs
  }

  get #expiresAt(): number {
    const { predecessor, waitsUntil } = this.#sequence
    if (predecessor !== undefined) return waitsUntil
    const detectedAt = this.#detected.at(0)?.at ?? Number.POSITIVE_INFINITY
    return Math.max(detectedAt + this.#timeoutMs, this.#extendedUntil)
  }

  #forget(until: number): void {
    while (this.#detected.length > 0 && this.#detected[0].seq <= until) {
      this.#detected.shift()
      this.#due = Math.max(0, this.#due - 1)
    }
  }

  /** Up to `limit` missing events as ranges. `end` is the first number that was not examined. */
  #missing(first: number, last: number, limit: number): { ranges: number[]; end: number } {
    const ranges: number[] = []
    let seq = first
    for (let left = limit; seq <= last && left > 0 && ranges.length < 2 * MAX_RANGES; seq++) {
      if (!this.#sequence.lacks(seq)) continue
      left -= 1
      if (ranges.at(-1) === seq - 1) ranges[ranges.length - 1] = seq
      else ranges.push(seq, seq)
    }
    return { ranges, end: seq }
  }
}
