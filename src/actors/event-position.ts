/**
 * How far a process has heard the user events of its member. Another process that continues the
 * member, or runs it from now on, goes on from there: each event comes once.
 */
import { toLatin } from '../util/bytes.ts'
import { BoundedMap } from '../util/rate-limits.ts'
import { EVENT, EventReader } from './event-records.ts'

/** Beyond it, the sender that was silent for longest is forgotten. */
const MAX_STREAMS = 4_096

export interface EventPosition {
  /** Events before this Lamport time are from before the process came; 0 if unknown. */
  first: number
  /** The Lamport time after the last event. */
  next: number
  /** How long ago the process came. Of a stream that is not in `series`, all events since count. */
  ageMs?: number
  series: readonly SeriesPosition[]
}

/** The events of one process of a sender. */
export interface SeriesPosition {
  /** Name of the sender, with one character for each byte. */
  source: string
  processNumber: number
  /** The number after that of the last event. */
  next: number
  /** Lamport time of the last event. */
  lamportTime: number
}

export class EventPositionTracker {
  readonly #first: number
  #next: number
  readonly #streams = new BoundedMap<string, SeriesPosition>(MAX_STREAMS)
  /** Most events continue the stream of the one before. */
  #last: SeriesPosition | undefined

  constructor({ first, next, series }: EventPosition) {
    this.#first = first
    this.#next = next
    for (const one of series) this.#streams.set(`${one.processNumber} ${one.source}`, { ...one })
  }

  get position(): EventPosition {
    return {
      first: this.#first,
      next: this.#next,
      series: [...this.#streams.values()].map((one) => ({ ...one })),
    }
  }

  /** Notes the user events of a delivery. */
  addAll({ buffers, runs }: { buffers: Uint8Array[]; runs: number[] }): void {
    for (let run = 0; run < runs.length; run += 3) {
      const reader = new EventReader(buffers[runs[run]], runs[run + 1])
      for (let left = runs[run + 2]; left > 0; left--, reader.next()) {
        if (reader.kind !== EVENT.userEvent) continue
        this.add(reader)
      }
    }
  }

  /** Notes the user event at which the reader is. */
  add({ lamportTime, senderName, processNumber, seq }: EventReader): void {
    this.#next = Math.max(this.#next, lamportTime + 1)
    if (seq === 0) return
    const last = this.#last
    if (last?.processNumber === processNumber && last.next === seq) {
      last.next += 1
      last.lamportTime = lamportTime
      return
    }
    const source = toLatin(senderName)
    const key = `${processNumber} ${source}`
    const next = Math.max(seq + 1, this.#streams.get(key)?.next ?? 0)
    this.#last = { source, processNumber, next, lamportTime }
    this.#streams.set(key, this.#last)
  }
}
