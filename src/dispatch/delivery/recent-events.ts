/**
 * The latest user events of a shared member, for processes that attach again after a hand-over.
 * Beyond the limits the oldest events are dropped. The summary still counts them, so that a process
 * that has missed them gets `lagged`.
 */
import type { Clock } from '../../mail/actor.ts'
import { appendRecord, EventReader } from '../../mail/event-records.ts'
import { SummedEvents } from '../../mail/event-summary.ts'
import { ByteBuffer } from '../../util/byte-buffer.ts'
import { Fifo } from '../../util/fifo.ts'

const MAX_AGE_MS = 60_000
const MAX_EVENTS = 4_096
const MAX_BYTES = 1024 * 1024

export class RecentEvents {
  /** All events, whether they are still kept or not. */
  readonly all = new SummedEvents()
  readonly #clock: Pick<Clock, 'now'>
  readonly #events = new Fifo<{ record: Uint8Array; at: number }>()
  #bytes = 0

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Adds the user event, or the report of lost events, at which the reader is. */
  add(reader: EventReader): void {
    const { bytes, at, length, lostEvents } = reader
    if (lostEvents === 0) this.all.add(reader)
    this.#events.push({ record: bytes.slice(at, at + length), at: this.#clock.now })
    this.#bytes += length
    this.#forget()
  }

  /**
   * The events that `known` lacks, as packed records, and the number of those that are not kept.
   */
  missedBy(known: SummedEvents): { records: Uint8Array; dropped: number } {
    this.#forget()
    const records = new ByteBuffer()
    let count = 0
    for (const { record } of this.#events) {
      const reader = new EventReader(record)
      if (known.has(reader)) continue
      appendRecord(records, record)
      count += Math.max(1, reader.lostEvents)
    }
    return { records: records.take(), dropped: Math.max(0, known.countMissing(this.all.summary) - count) }
  }

  #forget(): void {
    const { now } = this.#clock
    for (let oldest = this.#events.first; oldest !== undefined; oldest = this.#events.first) {
      const hasRoom = this.#events.length <= MAX_EVENTS && this.#bytes <= MAX_BYTES
      if (hasRoom && now - oldest.at <= MAX_AGE_MS) return
      this.#events.shift()
      this.#bytes -= oldest.record.length
    }
  }
}
