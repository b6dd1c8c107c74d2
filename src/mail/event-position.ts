/**
 * A process's position in the user events of its member. A process that restarts or takes over the
 * member resumes from this position, so that each event is delivered once.
 */

import { BoundedMap } from '../util/bounded-map.ts'
import { isEqual, toLatin } from '../util/bytes.ts'
import { EVENT, EventReader } from './event-records.ts'

/** Beyond this, the least recently active sender is evicted. */
const MAX_SEQUENCES = 4_096

export interface EventPosition {
  /** Events before this Lamport time predate the process; 0 if unknown. */
  first: number
  /** The Lamport time after the last event. */
  next: number
  /** The age of the process. For a sequence that is not in `sequences`, all events since then count. */
  ageMs?: number
  sequences: readonly SequencePosition[]
}

/** The position in the sequence of one sender process. */
export interface SequencePosition {
  /** The sender's name, one character per byte. */
  source: string
  processNumber: number
  /** The next expected sequence number. */
  next: number
  /** Lamport time of the last event; 0 if unknown. */
  lamportTime: number
}

export class EventPositionTracker {
  readonly #first: number
  #next: number
  readonly #sequences = new BoundedMap<string, SequencePosition>(MAX_SEQUENCES)
  /** A cache: most events belong to the same sequence as the previous one. */
  #last: SequencePosition | undefined
  #lastName: Uint8Array = new Uint8Array(0)

  constructor({ first, next, sequences }: EventPosition) {
    this.#first = first
    this.#next = next
    for (const one of sequences) this.#sequences.set(`${one.processNumber} ${one.source}`, { ...one })
  }

  get position(): EventPosition {
    return {
      first: this.#first,
      next: this.#next,
      sequences: [...this.#sequences.values()].map((one) => ({ ...one })),
    }
  }

  /** Records the user events of a delivery. */
  addAll({ buffers, runs }: { buffers: Uint8Array[]; runs: number[] }): void {
    for (let run = 0; run < runs.length; run += 3) {
      const reader = new EventReader(buffers[runs[run]], runs[run + 1])
      for (let left = runs[run + 2]; left > 0; left--, reader.next()) {
        if (reader.kind !== EVENT.userEvent) continue
        this.add(reader)
      }
    }
  }

  /** Records the user event at the reader's position. */
  add({
    lamportTime,
    senderName,
    processNumber,
    seq,
  }: Pick<EventReader, 'lamportTime' | 'senderName' | 'processNumber' | 'seq'>): void {
    this.#next = Math.max(this.#next, lamportTime + 1)
    if (seq === 0) return
    const last = this.#last
    if (last?.processNumber === processNumber && last.next === seq && isEqual(senderName, this.#lastName)) {
      last.next += 1
      last.lamportTime = lamportTime
      return
    }
    const source = toLatin(senderName)
    const key = `${processNumber} ${source}`
    const next = Math.max(seq + 1, this.#sequences.get(key)?.next ?? 0)
    this.#last = { source, processNumber, next, lamportTime }
    this.#lastName = new Uint8Array(senderName)
    this.#sequences.set(key, this.#last)
  }
}
