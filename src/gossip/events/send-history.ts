/**
 * When the events of one sequence were sent, as far as this member can tell. A watermark states that
 * all events up to a sequence number had been sent by a time on this member's clock.
 *
 * Members exchange watermarks as ages, so their clocks need not agree. Latency only makes a watermark
 * later, and a later watermark is still true. An event may therefore look newer than it is, but never
 * older.
 */
import type { AgedWatermark } from '../../wire/messages/event-repair.ts'

/** Beyond this, the watermark whose removal loses the least precision is dropped. */
const MAX_WATERMARKS = 32
/** Watermarks closer than this are merged, so that a burst costs no search. */
const RESOLUTION_MS = 10

interface Watermark {
  seq: number
  at: number
}

export class SendHistory {
  /** Ascending in both number and time. */
  #watermarks: Watermark[] = []

  get isEmpty(): boolean {
    return this.#watermarks.length === 0
  }

  /** The time of the oldest watermark; `-Infinity` if there are no watermarks. */
  get firstAt(): number {
    return this.#watermarks.at(0)?.at ?? Number.NEGATIVE_INFINITY
  }

  /** The time of the last watermark; `-Infinity` without one. */
  get lastAt(): number {
    return this.#watermarks.at(-1)?.at ?? Number.NEGATIVE_INFINITY
  }

  /** Records that the event with this sequence number exists now. */
  add(seq: number, now: number): void {
    const watermarks = this.#watermarks
    if (seq <= (watermarks.at(-1)?.seq ?? 0)) return
    if (watermarks.length > 1 && now < watermarks[watermarks.length - 2].at + RESOLUTION_MS) watermarks.pop()
    watermarks.push({ seq, at: now })
    this.#thin(now)
  }

  /** Adds the watermarks of another member. */
  merge(watermarks: readonly AgedWatermark[], now: number): void {
    const all = [...this.#watermarks, ...watermarks.map(({ seq, ageMs }) => ({ seq, at: now - ageMs }))]
    all.sort((a, b) => a.at - b.at)
    this.#watermarks = []
    for (const watermark of all)
      if (watermark.seq > (this.#watermarks.at(-1)?.seq ?? 0)) this.#watermarks.push(watermark)
    this.#thin(now)
  }

  /** The highest number that was certainly sent before a time; 0 if none was. */
  sentBefore(time: number): number {
    return this.#watermarks.findLast(({ at }) => at < time)?.seq ?? 0
  }

  /** Forgets the watermarks above a number. */
  retract(newest: number): void {
    this.#watermarks = this.#watermarks.filter(({ seq }) => seq <= newest)
  }

  /** The watermarks of the last `withinMs`, and the one before them, up to the number `newest`. */
  aged(now: number, withinMs: number, newest = Number.POSITIVE_INFINITY): AgedWatermark[] {
    const watermarks = this.#watermarks.filter(({ seq }) => seq <= newest)
    const before = watermarks.findLastIndex(({ at }) => at <= now - withinMs)
    return watermarks.slice(Math.max(0, before)).map(({ seq, at }) => ({ seq, ageMs: Math.floor(now - at) }))
  }

  /** For each of these ages, the last watermark that is at least as old, up to the number `newest`. */
  sample(now: number, agesMs: readonly number[], newest: number): AgedWatermark[] {
    const watermarks = this.aged(now, Number.POSITIVE_INFINITY, newest)
    return watermarks.filter(({ ageMs }, i) =>
      agesMs.some((age) => ageMs >= age && (watermarks[i + 1]?.ageMs ?? 0) < age),
    )
  }

  /** Keeps the distance between watermarks proportional to their age. */
  #thin(now: number): void {
    const watermarks = this.#watermarks
    while (watermarks.length > MAX_WATERMARKS) {
      let cheapest = 1
      let lowestCost = Number.POSITIVE_INFINITY
      for (let i = 1; i < watermarks.length - 1; i++) {
        const cost = (watermarks[i + 1].at - watermarks[i - 1].at) / (now - watermarks[i].at + RESOLUTION_MS)
        if (cost >= lowestCost) continue
        cheapest = i
        lowestCost = cost
      }
      watermarks.splice(cheapest, 1)
    }
  }
}
