/**
 * When the events of one sequence were sent, as far as this member can tell. A milestone states that
 * all events up to a sequence number had been sent by a time on this member's clock.
 *
 * Members exchange milestones as ages, so their clocks need not agree. Latency only makes a milestone
 * later, and a later milestone is still true. An event may therefore look newer than it is, but never
 * older.
 */
import type { AgedMilestone } from '../../wire/messages/event-repair.ts'

/** Beyond this, the milestone whose removal loses the least precision is dropped. */
const MAX_MILESTONES = 32
/** Milestones closer than this are merged, so that a burst costs no search. */
const RESOLUTION_MS = 10

interface Milestone {
  seq: number
  at: number
}

export class SendHistory {
  /** Ascending in both number and time. */
  #milestones: Milestone[] = []

  get isEmpty(): boolean {
    return this.#milestones.length === 0
  }

  /** The time of the oldest milestone; `-Infinity` if there are no milestones. */
  get firstAt(): number {
    return this.#milestones.at(0)?.at ?? Number.NEGATIVE_INFINITY
  }

  /** The time of the last milestone; `-Infinity` without one. */
  get lastAt(): number {
    return this.#milestones.at(-1)?.at ?? Number.NEGATIVE_INFINITY
  }

  /** Records that the event with this sequence number exists now. */
  add(seq: number, now: number): void {
    const milestones = this.#milestones
    if (seq <= (milestones.at(-1)?.seq ?? 0)) return
    if (milestones.length > 1 && now < milestones[milestones.length - 2].at + RESOLUTION_MS) milestones.pop()
    milestones.push({ seq, at: now })
    this.#thin(now)
  }

  /** Adds the milestones of another member. */
  merge(milestones: readonly AgedMilestone[], now: number): void {
    const all = [...this.#milestones, ...milestones.map(({ seq, ageMs }) => ({ seq, at: now - ageMs }))]
    all.sort((a, b) => a.at - b.at)
    this.#milestones = []
    for (const milestone of all)
      if (milestone.seq > (this.#milestones.at(-1)?.seq ?? 0)) this.#milestones.push(milestone)
    this.#thin(now)
  }

  /** The highest number that was certainly sent before a time; 0 if none was. */
  sentBefore(time: number): number {
    return this.#milestones.findLast(({ at }) => at < time)?.seq ?? 0
  }

  /** Forgets the milestones above a number. */
  retract(newest: number): void {
    this.#milestones = this.#milestones.filter(({ seq }) => seq <= newest)
  }

  /** The milestones of the last `withinMs`, and the one before them, up to the number `newest`. */
  aged(now: number, withinMs: number, newest = Number.POSITIVE_INFINITY): AgedMilestone[] {
    const milestones = this.#milestones.filter(({ seq }) => seq <= newest)
    const before = milestones.findLastIndex(({ at }) => at <= now - withinMs)
    return milestones.slice(Math.max(0, before)).map(({ seq, at }) => ({ seq, ageMs: Math.floor(now - at) }))
  }

  /** For each of these ages, the last milestone that is at least as old, up to the number `newest`. */
  sample(now: number, agesMs: readonly number[], newest: number): AgedMilestone[] {
    const milestones = this.aged(now, Number.POSITIVE_INFINITY, newest)
    return milestones.filter(({ ageMs }, i) =>
      agesMs.some((age) => ageMs >= age && (milestones[i + 1]?.ageMs ?? 0) < age),
    )
  }

  /** Keeps the distance between milestones proportional to their age. */
  #thin(now: number): void {
    const milestones = this.#milestones
    while (milestones.length > MAX_MILESTONES) {
      let cheapest = 1
      let lowestCost = Number.POSITIVE_INFINITY
      for (let i = 1; i < milestones.length - 1; i++) {
        const cost = (milestones[i + 1].at - milestones[i - 1].at) / (now - milestones[i].at + RESOLUTION_MS)
        if (cost >= lowestCost) continue
        cheapest = i
        lowestCost = cost
      }
      milestones.splice(cheapest, 1)
    }
  }
}
