/**
 * The list of each member according to the events that it has emitted, compared with the truth:
 * a member should list as alive exactly the members that it can reach.
 */
import type { Kind, Member } from './pack.ts'

type Numbered = Pick<Member, 'number'>

export type CountsByKind = Partial<Record<Kind, number>>

export interface FalseFailures {
  /** The members that at least one member that could reach them has reported as failed. */
  members: number
  /** These reports, by the kind of the member that made them. */
  reports: CountsByKind
  /** Reports about the other side of a partition that were due, but came after it had healed. */
  lateReports: number
}

interface List {
  readonly kind: Kind
  /** Both are indexed by the number of the other member. `changedAt` is the time of the last event. */
  readonly isAlive: boolean[]
  readonly changedAt: number[]
  /** Members on different sides cannot reach each other. */
  side: number
  /** Its side during the last partition. */
  formerSide: number
}

export class MemberLists {
  /** In the lists of the observers. It is updated with each event, since a count takes n² steps. */
  wrongEntries = 0
  /** The time of the last event that corrected such an entry. */
  correctedAt = 0
  /** Reports of a member that has left as failed, by the kind of the leaver and then of the reporter. */
  readonly failedLeaves: Partial<Record<Kind, CountsByKind>> = {}
  readonly #leavers = new Set<number>()
  readonly #lists: List[] = []
  #observers = new Set<number>()
  #sides = 0
  #splitAt = 0
  #healedAt = 0
  readonly #falselyFailed = new Set<number>()
  #reports: FalseFailures['reports'] = {}
  #lateReports = 0

  /** Returns the number of the new member. */
  add(kind: Kind): number {
    return this.#lists.push({ kind, isAlive: [], changedAt: [], side: 0, formerSide: 0 }) - 1
  }

  /** From now on, these members and all others cannot reach each other. */
  split(members: readonly Numbered[], now: number): void {
    this.#sides += 1
    this.#splitAt = now
    for (const { number } of members) this.#lists[number].side = this.#sides
  }

  /** From now on, no list should have this member. */
  leave(member: Numbered, now: number): void {
    this.#leavers.add(member.number)
    this.split([member], now)
  }

  /** Undoes the last split. */
  heal(now: number): void {
    this.#healedAt = now
    for (const list of this.#lists) {
      list.formerSide = list.side
      if (list.side === this.#sides) list.side = 0
    }
  }

  /** Counts the wrong entries of these members from now on. Call it after each change of the truth. */
  observe(observers: readonly Numbered[]): void {
    this.#observers = new Set(observers.map(({ number }) => number))
    this.wrongEntries = 0
    for (const observer of this.#observers)
      for (const subject of this.#lists.keys()) if (this.#isWrong(observer, subject)) this.wrongEntries += 1
  }

  /** The `wrongEntries`, by the kind of the member that has them. */
  countWrongEntries(): CountsByKind {
    const counts: CountsByKind = {}
    for (const observer of this.#observers)
      for (const subject of this.#lists.keys())
        if (this.#isWrong(observer, subject)) increment(counts, this.#lists[observer].kind)
    return counts
  }

  /** The number of a member that `observer` can reach and does not list. */
  missingFrom({ number: observer }: Numbered): number | undefined {
    const { isAlive } = this.#lists[observer]
    const subject = this.#lists.findIndex((_, other) => !isAlive[other] && this.#isWrong(observer, other))
    return subject < 0 ? undefined : subject
  }

  record(observer: number, subject: number, isAlive: boolean, at: number): void {
    if (!isAlive && !this.#leavers.has(observer)) this.#judgeFailure(this.#lists[observer], subject, at)
    this.#setEntry(observer, subject, isAlive, at)
  }

  recordLeave(observer: number, subject: number, at: number): void {
    this.#setEntry(observer, subject, false, at)
  }

  #setEntry(observer: number, subject: number, isAlive: boolean, at: number): void {
    const list = this.#lists[observer]
    const wasWrong = this.#isWrong(observer, subject)
    list.isAlive[subject] = isAlive
    list.changedAt[subject] = at
    if (!this.#observers.has(observer) || this.#isWrong(observer, subject) === wasWrong) return
    this.wrongEntries += wasWrong ? -1 : 1
    if (wasWrong) this.correctedAt = Math.max(this.correctedAt, at)
  }

  /** Since the last call of `takeFalseFailures()`. */
  get falselyFailedCount(): number {
    return this.#falselyFailed.size
  }

  takeFalseFailures(): FalseFailures {
    const taken = {
      members: this.#falselyFailed.size,
      reports: this.#reports,
      lateReports: this.#lateReports,
    }
    this.#falselyFailed.clear()
    this.#reports = {}
    this.#lateReports = 0
    return taken
  }

  #isWrong(observer: number, subject: number): boolean {
    const list = this.#lists[observer]
    const canReach = list.side === this.#lists[subject].side
    return observer !== subject && (list.isAlive[subject] === true) !== canReach
  }

  #judgeFailure(list: List, subject: number, at: number): void {
    const { kind, side, formerSide } = this.#lists[subject]
    if (this.#leavers.has(subject)) {
      this.failedLeaves[kind] ??= {}
      increment(this.failedLeaves[kind], list.kind)
    }
    if (side !== list.side) return
    if (formerSide !== list.formerSide) {
      // Events arrive in batches, so this one may be older than the healing.
      if (at < this.#healedAt) return
      if (list.changedAt[subject] < this.#splitAt) {
        this.#lateReports += 1
        return
      }
    }
    this.#falselyFailed.add(subject)
    increment(this.#reports, list.kind)
  }
}

function increment(counts: CountsByKind, kind: Kind): void {
  counts[kind] = (counts[kind] ?? 0) + 1
}
