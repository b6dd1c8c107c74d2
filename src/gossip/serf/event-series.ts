/**
 * The events of one process of a member, by their numbers: which was delivered last, which wait for
 * an earlier one, and which are missing.
 *
 *     delivered    next is missing    held      newest heard of
 *     1 2 3 4      5                  6 . 8     9
 *
 * What is missing is left to gossip for a moment, then asked for, and in the end given up. Each gap
 * has its own time for that, counted from when a later number was heard. One after the other, the
 * gaps of a long absence would take hours.
 */
import type { EventSource } from '../../actors/event-records.ts'
import type { SeenEvent } from './event-buffer.ts'

/** Milliseconds for which a gap is left to gossip, which closes nearly all. */
export const HOLD = 80
/** The same once so many later events have come, all of which wait for the missing one. */
const OVERTAKEN = { by: 8, hold: 50 }
/** Milliseconds until the same numbers are asked for again. From the fifth time on they double. */
const RETRY = 100
const PATIENT_TRIES = 4
const LONGEST_RETRY = 16 * RETRY
/** Milliseconds between two questions about different numbers. */
const PACE = 20
/** Milliseconds after which a gap is given up. */
const PATIENCE = 10_000
/** The same if nobody has answered, and events wait behind the gap. */
const DEAF_PATIENCE = 2_000
/** The same if the process of the sender has ended. Others may have its events. */
const ENDED_PATIENCE = 2_000
/** Milliseconds for which an answer keeps older gaps from being given up. */
const ANSWERING = 1_000
/** Numbers that were heard within so many milliseconds count as heard together. */
const TOGETHER = 10
/** Most numbers in a question. */
const MOST_ASKED = 512
/** Most pairs in a question, so that it fits into a packet. */
const MOST_PAIRS = 200

/** An event with its number. */
export interface NumberedEvent {
  readonly series: EventSeries
  readonly number: number
  readonly event: SeenEvent
  readonly lamportTime: number
  /**
   * `known`: it fills its place, but is not delivered. The application has it from a state without
   * numbers, or wants no events of that time.
   */
  readonly source: EventSource | 'known'
}

export class EventSeries {
  /** Name of the sender, in UTF-8. */
  readonly source: Uint8Array
  /** The number that the process of the sender has chosen. */
  readonly processNumber: number
  /** The next event to deliver; 0 while it is not known which is the first one for this member. */
  next = 0
  /** The highest number that was heard of. */
  newest = 0
  /** The highest Lamport time of an event that has come. */
  lamportTime = 0
  activeAt = 0
  /** Whether the process has ended. */
  hasEnded = false
  /**
   * The process of the same sender before this one, while events of it are missing that come first.
   * Up to `waitsUntil`.
   */
  after: EventSeries | undefined
  waitsUntil = 0
  /** The process of the same sender after this one. */
  successor: EventSeries | undefined
  /**
   * Later events of the sender were delivered, from this Lamport time on. What is older and comes
   * now is too late.
   */
  closedAt = 0
  readonly #held = new Map<number, NumberedEvent>()
  /**
   * The highest numbers with the times at which they were heard, while something is missing before
   * them.
   */
  #heard: { number: number; at: number }[] = []
  /** How many of these have waited for `HOLD`. */
  #due = 0
  #askedUntil = 0
  #askNextAt = 0
  #askAgainAt = 0
  #tries = 0
  #answeredAt = Number.NEGATIVE_INFINITY

  constructor(source: Uint8Array, processNumber: number) {
    this.source = source
    this.processNumber = processNumber
  }

  get held(): number {
    return this.#held.size
  }

  /** Whether events are missing that were heard of. */
  get hasGap(): boolean {
    return this.next <= this.newest
  }

  /** Whether nobody has answered several questions. */
  get isUnanswered(): boolean {
    return this.#tries > PATIENT_TRIES
  }

  /** How often the same was asked for. */
  get tries(): number {
    return this.#tries
  }

  /** Whether this event has not come yet. */
  lacks(number: number): boolean {
    return number >= this.next && !this.#held.has(number)
  }

  /** Notes that the sender has sent this many events. */
  hear(number: number, now: number): void {
    if (number <= this.newest) return
    this.newest = number
    const last = this.#heard.at(-1)
    if (last !== undefined && this.#heard.length > this.#due && now < last.at + TOGETHER) last.number = number
    else this.#heard.push({ number, at: now })
  }

  hold(event: NumberedEvent): void {
    this.#held.set(event.number, event)
  }

  /** Takes the next event, if it has come. */
  take(): NumberedEvent | undefined {
    const event = this.#held.get(this.next)
    if (event === undefined) return undefined
    this.#held.delete(this.next)
    this.advance()
    return event
  }

  /** The next event was delivered. */
  advance(): void {
    this.next += 1
    this.#tries = 0
    if (!this.hasGap) this.#forgetGaps()
  }

  /**
   * Takes the events before this number in their order. `lost` counts those that are missing before
   * each, and after the last one.
   */
  *takeUntil(end: number): Generator<{ lost: number; event: NumberedEvent | undefined }> {
    const numbers = [...this.#held.keys()].filter((number) => number < end).sort((a, b) => a - b)
    for (const number of numbers) {
      const event = this.#held.get(number)
      this.#held.delete(number)
      const lost = number - this.next
      this.next = number + 1
      yield { lost, event }
    }
    const lost = Math.max(0, end - this.next)
    this.next = Math.max(this.next, end)
    this.newest = Math.max(this.newest, end - 1)
    this.#tries = 0
    if (!this.hasGap) this.#forgetGaps()
    if (lost > 0) yield { lost, event: undefined }
  }

  /** This is the first event that counts, unless an earlier one is held already. */
  begin(first: number): void {
    this.next = Math.min(first, ...this.#held.keys())
    this.newest = Math.max(this.newest, this.next - 1)
  }

  /** An answer to a question has come. */
  onAnswer(now: number): void {
    this.#answeredAt = now
  }

  /** When `missing` or `givenUp` may have something; `Infinity` without a gap. */
  get wakeAt(): number {
    if (!this.hasGap) return Number.POSITIVE_INFINITY
    const waiting = this.#heard.at(this.#due)
    const ripeAt = waiting === undefined ? Number.POSITIVE_INFINITY : waiting.at + this.#holdFor
    const [due, first] = [this.#dueUntil, Math.max(1, this.next)]
    const expiresAt = this.#expiresAt
    if (due < first) return Math.min(ripeAt, expiresAt)
    const againAt = this.#askedUntil >= first ? this.#askAgainAt : Number.POSITIVE_INFINITY
    const nextAt = due > this.#askedUntil ? this.#askNextAt : Number.POSITIVE_INFINITY
    return Math.min(ripeAt, againAt, nextAt, expiresAt)
  }

  /** When the oldest gap is given up, or the wait for the process before is over. */
  get #expiresAt(): number {
    if (this.after !== undefined) return this.waitsUntil
    const oldest = this.#heard.at(0)
    if (oldest === undefined) return Number.POSITIVE_INFINITY
    return Math.max(oldest.at + this.#patience, this.#answeredAt + ANSWERING)
  }

  /** The question which event is the first one waits for nothing, since gossip cannot answer it. */
  get #holdFor(): number {
    if (this.next === 0) return 0
    return this.#held.size < OVERTAKEN.by ? HOLD : OVERTAKEN.hold
  }

  get #patience(): number {
    if (this.hasEnded) return ENDED_PATIENCE
    const isDeaf = this.isUnanswered && (this.#held.size > 0 || this.next === 0)
    return isDeaf ? DEAF_PATIENCE : PATIENCE
  }

  /** The number up to which gaps have had their time; 0 if none has. */
  givenUp(now: number): number {
    if (now < this.#expiresAt) return 0
    const patience = this.#patience
    let until = 0
    while (this.#heard.length > 0 && now >= this.#heard[0].at + patience) {
      until = this.#heard[0].number
      this.#heard.shift()
      this.#due = Math.max(0, this.#due - 1)
    }
    return until
  }

  /** The numbers to ask for now, as pairs of the first and last one of each gap. */
  missing(now: number): number[] {
    while (this.#due < this.#heard.length && this.#heard[this.#due].at + this.#holdFor <= now) this.#due += 1
    const until = this.#dueUntil
    const isAgain = now >= this.#askAgainAt
    const first = Math.max(1, this.next, isAgain ? 0 : this.#askedUntil + 1)
    if (until < first || (!isAgain && now < this.#askNextAt)) return []
    this.#askNextAt = now + PACE
    if (isAgain) {
      this.#askAgainAt = now + Math.min(LONGEST_RETRY, RETRY * 2 ** Math.max(0, this.#tries - PATIENT_TRIES))
      this.#tries += 1
    }
    return this.next === 0 ? this.#askForAll(until) : this.#askBetween(first, until)
  }

  /** The sender knows which of them are for this member. */
  #askForAll(until: number): number[] {
    this.#askedUntil = until
    return [1, until]
  }

  #askBetween(first: number, until: number): number[] {
    const pairs: number[] = []
    let number = first
    for (let left = MOST_ASKED; number <= until && left > 0 && pairs.length < 2 * MOST_PAIRS; number++) {
      if (this.#held.has(number)) continue
      left -= 1
      if (pairs.at(-1) === number - 1) pairs[pairs.length - 1] = number
      else pairs.push(number, number)
    }
    this.#askedUntil = Math.max(this.#askedUntil, number - 1)
    return pairs
  }

  get #dueUntil(): number {
    return this.#due === 0 ? 0 : this.#heard[this.#due - 1].number
  }

  #forgetGaps(): void {
    if (this.#heard.length === 0) return
    this.#heard = []
    this.#due = 0
    this.#askAgainAt = 0
  }
}
