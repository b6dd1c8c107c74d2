/**
 * Suspicion timers, as in memberlist's `suspicion.go` and the Lifeguard paper: each starts long and
 * shrinks with every independent confirmation. Shortly before the end `due` asks for a ping of the
 * suspect: see `final-check.ts`.
 */
import { expectedConfirmations, suspicionLength, suspicionMin } from '../table/protocol-rules.ts'

interface Suspicion {
  /** Moved forward when the whole process was stopped. */
  startedAt: number
  readonly min: number
  readonly max: number
  readonly expected: number
  /**
   * Names of the members that suspect it, as latin1 text. The first is not a confirmation. At most
   * `expected` + 1 are kept.
   */
  readonly from: Set<string>
  endsAt: number
  /** When the suspect is pinged next; `Infinity` when it is not pinged again. */
  pingAt: number
  isPinged: boolean
  /**
   * The suspect has answered a ping and is not declared dead before this time; 0 without an answer.
   */
  extendedUntil: number
  /** How often its end was noticed too late, so that an answer may lie unread. */
  missed: number
}

/**
 * What is due about a suspect: a ping, or its end. `unconfirmed`: fewer members than expected have
 * confirmed the suspicion.
 */
export type Due =
  | { row: number; what: 'ping' }
  | { row: number; what: 'end'; support: 'confirmed' | 'unconfirmed' }

/** Probe intervals between the first ping and the end, and between two pings. */
const PING_LEAD_INTERVALS = 2
const PING_SPACING_INTERVALS = 0.5
/** The first ping is not earlier than this part of the shortest timeout. */
const EARLIEST_PING_FRACTION = 0.5
/** Probe intervals that a suspect has at least to answer a ping. */
const MIN_ACK_WAIT_INTERVALS = 0.25
/** Probe intervals by which answers can extend a suspicion in all. */
const MAX_EXTENSION_INTERVALS = 1
/**
 * How often an end that was noticed too late is put off. Without a limit an overloaded machine
 * would declare no member dead.
 */
const MAX_LATE_WAKES = 3

export interface SuspicionRules {
  probeInterval: number
  suspicionMult: number
  suspicionMaxTimeoutMult: number
}

export class SuspicionTimers {
  readonly #rules: SuspicionRules
  readonly #byRow = new Map<number, Suspicion>()
  #deadlines = new Deadlines()
  /** Members that can confirm a suspicion. No more than are ever expected. */
  #confirmers: number

  constructor(rules: SuspicionRules) {
    this.#rules = rules
    this.#confirmers = rules.suspicionMult
  }

  get size(): number {
    return this.#byRow.size
  }

  /** When `due` may return something next. It may be too early, never too late. */
  get nextAt(): number {
    return this.#deadlines.next
  }

  isRunning(row: number): boolean {
    return this.#byRow.has(row)
  }

  /** Whether the suspect was pinged, and has not answered. */
  isUnanswered(row: number): boolean {
    const suspicion = this.#byRow.get(row)
    return suspicion?.isPinged === true && suspicion.extendedUntil === 0
  }

  /** Names of the members that suspect this one, as latin1 text. */
  suspectedBy(row: number): Iterable<string> {
    return this.#byRow.get(row)?.from ?? []
  }

  /** Number of members that have confirmed the first suspicion. */
  confirmations(row: number): number {
    return Math.max(0, (this.#byRow.get(row)?.from.size ?? 0) - 1)
  }

  /** Starts a timer in a cluster of `count` members. */
  start(row: number, from: string, count: number, now: number): void {
    const { suspicionMult, suspicionMaxTimeoutMult, probeInterval } = this.#rules
    const expected = expectedConfirmations(suspicionMult, count)
    const min = suspicionMin(suspicionMult, count, probeInterval)
    const max = expected < 1 ? min : min * suspicionMaxTimeoutMult
    const suspicion: Suspicion = {
      startedAt: now,
      min,
      max,
      expected,
      from: new Set([from]),
      endsAt: now + max,
      pingAt: Number.POSITIVE_INFINITY,
      isPinged: false,
      extendedUntil: 0,
      missed: 0,
    }
    this.#byRow.set(row, suspicion)
    this.#setEnd(row, suspicion, suspicion.endsAt)
  }

  /**
   * So many members are alive and not suspected, besides this one. If most fall silent at once, the
   * few that are left cannot give as many confirmations as memberlist waits for. One is always
   * needed: a node that hears nobody suspects all others.
   */
  setConfirmers(count: number): void {
    const confirmers = Math.min(count, this.#rules.suspicionMult)
    if (confirmers === this.#confirmers) return
    this.#confirmers = confirmers
    for (const [row, suspicion] of this.#byRow)
      this.#setEnd(row, suspicion, Math.max(this.#regularEnd(suspicion), suspicion.extendedUntil))
  }

  /** When the timer ends by the number of confirmations. */
  #regularEnd({ startedAt, min, max, from, expected }: Suspicion): number {
    const possible = Math.min(expected, Math.max(1, this.#confirmers))
    return startedAt + suspicionLength(min, max, from.size - 1, possible)
  }

  /** Adds a confirmation. Returns whether it is new and worth a broadcast. */
  confirm(row: number, by: string): boolean {
    const suspicion = this.#byRow.get(row)
    if (suspicion === undefined) return false
    const { from, expected } = suspicion
    if (from.size > expected || from.has(by)) return false
    from.add(by)
    this.#setEnd(row, suspicion, Math.max(this.#regularEnd(suspicion), suspicion.extendedUntil))
    return true
  }

  /**
   * The suspect has answered a ping: puts the end off until `until`, within bounds. Returns
   * false when no timer runs.
   */
  extend(row: number, until: number): boolean {
    const suspicion = this.#byRow.get(row)
    if (suspicion === undefined) return false
    const latest = this.#regularEnd(suspicion) + MAX_EXTENSION_INTERVALS * this.#rules.probeInterval
    suspicion.extendedUntil = Math.min(until, latest)
    this.#setEnd(row, suspicion, Math.max(suspicion.endsAt, suspicion.extendedUntil))
    return true
  }

  /** Stops the timer: the member is alive or dead. */
  end(row: number): void {
    this.#byRow.delete(row)
  }

  /** One suspect that is to be pinged or declared dead; undefined when there is none. */
  due(now: number): Due | undefined {
    for (let row = this.#deadlines.due(now); row >= 0; row = this.#deadlines.due(now)) {
      const suspicion = this.#byRow.get(row)
      if (suspicion === undefined) continue
      if (Math.min(suspicion.pingAt, suspicion.endsAt) > now) continue
      if (suspicion.isPinged && suspicion.endsAt <= now && !this.#isMissed(suspicion, now))
        return expired(row, suspicion)
      this.#planNextPing(row, suspicion, now)
      return { row, what: 'ping' }
    }
    return undefined
  }

  /**
   * Whether the end is noticed so late that an answer may lie unread. Then the suspect is
   * pinged again.
   */
  #isMissed(suspicion: Suspicion, now: number): boolean {
    const isLate = now - suspicion.endsAt > MIN_ACK_WAIT_INTERVALS * this.#rules.probeInterval
    if (isLate) suspicion.missed += 1
    return isLate && suspicion.missed <= MAX_LATE_WAKES
  }

  /** A suspect that is pinged only when its time is over gets a moment to answer. */
  #planNextPing(row: number, suspicion: Suspicion, now: number): void {
    const { probeInterval } = this.#rules
    suspicion.isPinged = true
    const min = now + MIN_ACK_WAIT_INTERVALS * probeInterval
    if (suspicion.endsAt <= now) this.#setEnd(row, suspicion, min)
    this.#setPing(row, suspicion, now + PING_SPACING_INTERVALS * probeInterval)
  }

  #setEnd(row: number, suspicion: Suspicion, endsAt: number): void {
    suspicion.endsAt = endsAt
    this.#deadlines.add(endsAt, row)
    if (suspicion.isPinged) return
    const before = Math.min(
      PING_LEAD_INTERVALS * this.#rules.probeInterval,
      EARLIEST_PING_FRACTION * suspicion.min,
    )
    this.#setPing(row, suspicion, endsAt - before)
  }

  #setPing(row: number, suspicion: Suspicion, at: number): void {
    suspicion.pingAt = at < suspicion.endsAt ? at : Number.POSITIVE_INFINITY
    if (at < suspicion.endsAt) this.#deadlines.add(at, row)
  }

  /**
   * The process was stopped for `lateness` milliseconds. All timers move by it, since no
   * refutation could be received.
   */
  shiftAll(lateness: number): void {
    this.#deadlines = new Deadlines()
    for (const [row, suspicion] of this.#byRow) {
      suspicion.startedAt += lateness
      this.#setEnd(row, suspicion, suspicion.endsAt + lateness)
      if (suspicion.isPinged) this.#setPing(row, suspicion, suspicion.pingAt + lateness)
    }
  }
}

/**
 * Other deadlines of this timer may be due too, and its confirmations are still read: so it
 * is not removed here.
 */
function expired(row: number, suspicion: Suspicion): Due {
  suspicion.endsAt = Number.POSITIVE_INFINITY
  suspicion.pingAt = Number.POSITIVE_INFINITY
  const { from, expected } = suspicion
  return { row, what: 'end', support: from.size <= expected ? 'unconfirmed' : 'confirmed' }
}

/**
 * A binary heap of (time, key) pairs. Deadlines are never cancelled: their owner checks
 * each key when it is due.
 */
export class Deadlines {
  readonly #at: number[] = []
  readonly #keys: number[] = []

  /** The next time; `Infinity` when there is none. */
  get next(): number {
    return this.#at.length === 0 ? Number.POSITIVE_INFINITY : this.#at[0]
  }

  get size(): number {
    return this.#at.length
  }

  add(at: number, key: number): void {
    let child = this.#at.length
    this.#at.push(at)
    this.#keys.push(key)
    while (child > 0) {
      const parent = (child - 1) >> 1
      if (this.#at[parent] <= at) break
      this.#move(parent, child)
      child = parent
    }
    this.#put(child, at, key)
  }

  /** Removes the next deadline and returns its key; -1 when none is due at `now`. */
  due(now: number): number {
    if (this.#at.length === 0 || this.#at[0] > now) return -1
    const key = this.#keys[0]
    const at = this.#at.pop()
    const last = this.#keys.pop()
    if (at !== undefined && last !== undefined && this.#at.length > 0) this.#sink(at, last)
    return key
  }

  #sink(at: number, key: number): void {
    const size = this.#at.length
    let hole = 0
    for (;;) {
      let child = 2 * hole + 1
      if (child >= size) break
      if (child + 1 < size && this.#at[child + 1] < this.#at[child]) child += 1
      if (this.#at[child] >= at) break
      this.#move(child, hole)
      hole = child
    }
    this.#put(hole, at, key)
  }

  #move(from: number, to: number): void {
    this.#put(to, this.#at[from], this.#keys[from])
  }

  #put(to: number, at: number, key: number): void {
    this.#at[to] = at
    this.#keys[to] = key
  }
}
