/**
 * When the events of one sequence were sent, as far as this member can tell. A mark states that all
 * events up to a sequence number had been sent by a time on this member's clock.
 *
 * Members exchange marks as ages, so their clocks need not agree. Latency only makes a mark later,
 * and a later mark is still true. An event may therefore look newer than it is, but never older.
 */
import type { AgedMark } from '../../wire/messages/event-repair.ts'

/** Beyond this, the mark whose removal loses the least precision is dropped. */
const MAX_MARKS = 32
/** Marks closer than this are merged, so that a burst costs no search. */
const RESOLUTION_MS = 10

interface Mark {
  seq: number
  at: number
}

export class SendHistory {
  /** Ascending in both number and time. */
  #marks: Mark[] = []

  get isEmpty(): boolean {
    return this.#marks.length === 0
  }

  /** The time of the oldest mark; `-Infinity` if there are no marks. */
  get firstAt(): number {
    return this.#marks.at(0)?.at ?? Number.NEGATIVE_INFINITY
  }

  /** The time of the last mark; `-Infinity` without one. */
  get lastAt(): number {
    return this.#marks.at(-1)?.at ?? Number.NEGATIVE_INFINITY
  }

  /** Records that the event with this sequence number exists now. */
  add(seq: number, now: number): void {
    const marks = this.#marks
    if (seq <= (marks.at(-1)?.seq ?? 0)) return
    if (marks.length > 1 && now < marks[marks.length - 2].at + RESOLUTION_MS) marks.pop()
    marks.push({ seq, at: now })
    this.#thin(now)
  }

  /** Adds the marks of another member. */
  merge(marks: readonly AgedMark[], now: number): void {
    const all = [...this.#marks, ...marks.map(({ seq, ageMs }) => ({ seq, at: now - ageMs }))]
    all.sort((a, b) => a.at - b.at)
    this.#marks = []
    for (const mark of all) if (mark.seq > (this.#marks.at(-1)?.seq ?? 0)) this.#marks.push(mark)
    this.#thin(now)
  }

  /** The highest number that was certainly sent before a time; 0 if none was. */
  sentBefore(time: number): number {
    return this.#marks.findLast(({ at }) => at < time)?.seq ?? 0
  }

  /** Forgets the marks above a number. */
  retract(newest: number): void {
    this.#marks = this.#marks.filter(({ seq }) => seq <= newest)
  }

  /** The marks of the last `withinMs`, and the one before them, up to the number `newest`. */
  aged(now: number, withinMs: number, newest = Number.POSITIVE_INFINITY): AgedMark[] {
    const marks = this.#marks.filter(({ seq }) => seq <= newest)
    const before = marks.findLastIndex(({ at }) => at <= now - withinMs)
    return marks.slice(Math.max(0, before)).map(({ seq, at }) => ({ seq, ageMs: Math.floor(now - at) }))
  }

  /** For each of these ages, the last mark that is at least as old, up to the number `newest`. */
  sample(now: number, agesMs: readonly number[], newest: number): AgedMark[] {
    const marks = this.aged(now, Number.POSITIVE_INFINITY, newest)
    return marks.filter(({ ageMs }, i) =>
      agesMs.some((age) => ageMs >= age && (marks[i + 1]?.ageMs ?? 0) < age),
    )
  }

  /** Keeps the distance between marks proportional to their age. */
  #thin(now: number): void {
    const marks = this.#marks
    while (marks.length > MAX_MARKS) {
      let cheapest = 1
      let lowestCost = Number.POSITIVE_INFINITY
      for (let i = 1; i < marks.length - 1; i++) {
        const cost = (marks[i + 1].at - marks[i - 1].at) / (now - marks[i].at + RESOLUTION_MS)
        if (cost >= lowestCost) continue
        cheapest = i
        lowestCost = cost
      }
      marks.splice(cheapest, 1)
    }
  }
}
