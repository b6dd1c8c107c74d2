/**
 * Suspicion timers, as in memberlist's `suspicion.go` and the Lifeguard paper: each starts long and
 * shrinks with every independent confirmation. Shortly before the end, `failure/suspects.ts` takes
 * over with the final check.
 */
import { DeadlineHeap } from '../../util/deadline-heap.ts'
import { expectedConfirmations, suspicionLength, suspicionMin } from '../table/protocol-rules.ts'

interface Suspicion {
  /** Moved forward when the whole process was stopped, or the suspect has responded. */
  startedAt: number
  readonly min: number
  readonly max: number
  readonly expected: number
  /**
   * Names of the accusers, as latin1 text. The first is not a confirmation. At most `expected` + 1
   * are kept. It is empty while only a peer's state has shown the suspicion.
   */
  readonly from: Set<string>
  /** Its longest duration after it has timed out at another member, and otherwise `Infinity`. */
  limitMs: number
  /** Set if a peer's state no longer has the suspect, so that this node has probably missed its end. */
  hasEndedElsewhere?: boolean
}

/** The final check begins this many probe intervals before the end, but not in the first half. */
const FINAL_CHECK_INTERVALS = 2
const NO_LIMIT = Number.POSITIVE_INFINITY

export interface SuspicionRules {
  probeInterval: number
  suspicionMult: number
  suspicionMaxTimeoutMult: number
}

export class SuspicionTimers {
  readonly #rules: SuspicionRules
  readonly #byRow = new Map<number, Suspicion>()
  readonly #deadlines = new DeadlineHeap()
  /** Members that can confirm a suspicion. No more than are ever expected. */
  #confirmers: number
  /** Until then, a suspicion ends only at its longest timeout. */
  #postponedUntil = Number.NEGATIVE_INFINITY

  constructor(rules: SuspicionRules) {
    this.#rules = rules
    this.#confirmers = rules.suspicionMult
  }

  get size(): number {
    return this.#byRow.size
  }

  /** When `due` may return a row next. It may be too early, never too late. */
  get nextAt(): number {
    return this.#deadlines.next
  }

  /** `Infinity` if there is no suspicion. */
  get oldestStartedAt(): number {
    if (this.#byRow.size === 0) return Number.POSITIVE_INFINITY
    const [oldest] = this.#byRow.values()
    return oldest.startedAt
  }

  /**
   * The suspects that still lack confirmations after `ms`, the oldest first: those of this accuser or of
   * none, and those whose suspicion has ended elsewhere.
   */
  unconfirmedOf(accuser: string, ms: number, now: number): number[] {
    const rows: number[] = []
    for (const [row, { startedAt, from, hasEndedElsewhere }] of this.#byRow) {
      const isLone = hasEndedElsewhere || from.has(accuser) || from.size === 0
      if (now >= startedAt + ms && isLone && !this.isConfirmed(row)) rows.push(row)
    }
    return rows
  }

  setEndedElsewhere(row: number): void {
    const suspicion = this.#byRow.get(row)
    if (suspicion !== undefined) suspicion.hasEndedElsewhere = true
  }

  isRunning(row: number): boolean {
    return this.#byRow.has(row)
  }

  /** Names of the members that suspect this one, as latin1 text. */
  suspectedBy(row: number): Iterable<string> {
    return this.#byRow.get(row)?.from ?? []
  }

  isAccuser(row: number, name: string): boolean {
    return this.#byRow.get(row)?.from.has(name) === true
  }

  /** Number of members that have confirmed the first suspicion. */
  confirmations(row: number): number {
    return Math.max(0, (this.#byRow.get(row)?.from.size ?? 0) - 1)
  }

  /** Whether all expected confirmations have arrived. */
  isConfirmed(row: number): boolean {
    const suspicion = this.#byRow.get(row)
    return suspicion !== undefined && suspicion.from.size > suspicion.expected
  }

  /** When the suspicion times out; `Infinity` if there is none. */
  endsAt(row: number): number {
    const suspicion = this.#byRow.get(row)
    return suspicion === undefined ? Number.POSITIVE_INFINITY : this.#endOf(suspicion)
  }

  /** Whether only a peer's state has shown this suspicion. */
  isHearsay(row: number): boolean {
    return this.#byRow.get(row)?.from.size === 0
  }

  /** Whether the suspicion has had accusers, and no refutation for half of the shortest timeout. */
  isEstablished(row: number, now: number): boolean {
    const suspicion = this.#byRow.get(row)
    return (
      suspicion !== undefined && suspicion.from.size > 0 && now - suspicion.startedAt >= suspicion.min / 2
    )
  }

  /** Starts a timer in a cluster of `count` members. Without `from`, it has no accuser yet. */
  start(row: number, from: string | undefined, count: number, now: number): void {
    const { suspicionMult, suspicionMaxTimeoutMult, probeInterval } = this.#rules
    const expected = expectedConfirmations(suspicionMult, count)
    const min = suspicionMin(suspicionMult, count, probeInterval)
    const max = expected < 1 ? min : min * suspicionMaxTimeoutMult
    const accusers = new Set(from === undefined ? [] : [from])
    const suspicion = { startedAt: now, min, max, expected, from: accusers, limitMs: NO_LIMIT }
    this.#byRow.set(row, suspicion)
    this.#plan(row, suspicion)
  }

  /**
   * This many other members are alive and not suspected. If most become unreachable together, the
   * rest cannot send as many confirmations as memberlist waits for. One is always needed, since a
   * node that is cut off suspects all others.
   */
  setConfirmers(count: number): void {
    const confirmers = Math.min(count, this.#rules.suspicionMult)
    if (confirmers === this.#confirmers) return
    this.#confirmers = confirmers
    for (const [row, suspicion] of this.#byRow) this.#plan(row, suspicion)
  }

  /** Adds a confirmation. Returns whether it is new and worth a broadcast. */
  confirm(row: number, by: string): boolean {
    const suspicion = this.#byRow.get(row)
    if (suspicion === undefined) return false
    const { from, expected } = suspicion
    if (from.size > expected || from.has(by)) return false
    from.add(by)
    this.#plan(row, suspicion)
    return true
  }

  /** The suspicion has timed out at another member, so here it ends after the shortest timeout at the latest. */
  limit(row: number, now: number): void {
    const suspicion = this.#byRow.get(row)
    if (suspicion?.limitMs !== NO_LIMIT) return
    suspicion.limitMs = now - suspicion.startedAt + suspicion.min
    this.#plan(row, suspicion)
  }

  /**
   * The suspect has refuted. If that took long, other suspects may be just as slow, so they all get the
   * shortest timeout once more.
   */
  postponeAfterRefutation(row: number, now: number): void {
    const suspicion = this.#byRow.get(row)
    if (suspicion === undefined || !this.isEstablished(row, now)) return
    // Planning takes a pass over all suspicions, so it is done at most once in an interval.
    if (now + suspicion.min < this.#postponedUntil + this.#rules.probeInterval) return
    this.#postponedUntil = now + suspicion.min
    for (const [other, running] of this.#byRow) this.#plan(other, running)
  }

  areRefutationsSlow(now: number): boolean {
    return now < this.#postponedUntil
  }

  /** The suspect has responded, so its timer begins anew. */
  renew(row: number, now: number): void {
    const suspicion = this.#byRow.get(row)
    if (suspicion === undefined) return
    suspicion.startedAt = now
    suspicion.limitMs = NO_LIMIT
    // The map has the oldest first.
    this.#byRow.delete(row)
    this.#byRow.set(row, suspicion)
    this.#plan(row, suspicion)
  }

  /** Stops the timer: the member is alive or dead. */
  end(row: number): void {
    this.#byRow.delete(row)
  }

  /**
   * The row of a suspect whose final check is due; -1 if there is none. A row is returned again
   * when the end of its suspicion moves.
   */
  due(now: number): number {
    for (let row = this.#deadlines.due(now); row >= 0; row = this.#deadlines.due(now))
      if (this.isFinalCheckDue(row, now)) return row
    return -1
  }

  isFinalCheckDue(row: number, now: number): boolean {
    const suspicion = this.#byRow.get(row)
    return suspicion !== undefined && this.#finalCheckAt(suspicion) <= now
  }

  /** The process was stopped for this long, and could not receive a refutation. */
  shiftAll(stoppedMs: number): void {
    for (const [row, suspicion] of this.#byRow) {
      suspicion.startedAt += stoppedMs
      this.#plan(row, suspicion)
    }
  }

  #plan(row: number, suspicion: Suspicion): void {
    this.#deadlines.add(this.#finalCheckAt(suspicion), row)
  }

  #finalCheckAt(suspicion: Suspicion): number {
    const leadMs = Math.min(FINAL_CHECK_INTERVALS * this.#rules.probeInterval, suspicion.min / 2)
    return this.#endOf(suspicion) - leadMs
  }

  #endOf({ startedAt, min, max, from, expected, limitMs }: Suspicion): number {
    const possible = Math.min(expected, Math.max(1, this.#confirmers))
    const lengthMs = Math.min(limitMs, suspicionLength(min, max, Math.max(0, from.size - 1), possible))
    return Math.max(startedAt + lengthMs, Math.min(startedAt + max, this.#postponedUntil))
  }
}
