/** Recent events, kept for retransmission. Beyond either limit the oldest is dropped. */
import { Fifo } from '../../util/fifo.ts'
import type { SenderSequence, SequencedEvent } from './sender-sequence.ts'

/** At 200 events a second, a partition of half a minute needs 6,000. */
export const MAX_OWN_EVENTS = 8_192
/**
 * The total for all other senders. These matter only when a sender is unreachable, and keeping more
 * would cost as much as everything else that gossip does for an event.
 */
const MAX_OTHER_EVENTS = 1_024
const MAX_BYTES = 8 * 1024 * 1024

class EventWindow {
  readonly events = new Fifo<SequencedEvent>()
  readonly #capacity: number
  #bytes = 0

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  add(event: SequencedEvent): void {
    this.events.push(event)
    this.#bytes += event.event.bytes.length
    while (this.events.length > this.#capacity || this.#bytes > MAX_BYTES)
      this.#bytes -= this.events.shift()?.event.bytes.length ?? 0
  }

  /** The kept event with the highest sequence number among those that this member had at `time`. */
  newestBy(sequence: SenderSequence, time: number): SequencedEvent | undefined {
    let newest: SequencedEvent | undefined
    for (const event of this.events) {
      if (event.at > time) break
      if (event.sequence === sequence && event.seq > (newest?.seq ?? 0)) newest = event
    }
    return newest
  }
}

export class KeptEvents {
  readonly own = new EventWindow(MAX_OWN_EVENTS)
  readonly others = new EventWindow(MAX_OTHER_EVENTS)

  /** The sequence number of the oldest kept local event; 0 if there is none. */
  get firstOwn(): number {
    return this.own.events.first?.seq ?? 0
  }

  /** Local events within ranges, which are pairs of a first and a last sequence number. */
  *ownWithin(ranges: readonly number[]): Generator<SequencedEvent> {
    const { events } = this.own
    const first = this.firstOwn
    for (let i = 0; i < ranges.length; i += 2) {
      const end = Math.min(ranges[i + 1] + 1 - first, events.length)
      for (let index = Math.max(0, ranges[i] - first); index < end; index++) yield events.at(index)
    }
  }

  /** Events of another sender within ranges. */
  *othersWithin(sequence: SenderSequence | undefined, ranges: readonly number[]): Generator<SequencedEvent> {
    for (const event of this.others.events)
      if (event.sequence === sequence && isWithin(event.seq, ranges)) yield event
  }
}

function isWithin(seq: number, ranges: readonly number[]): boolean {
  for (let i = 0; i < ranges.length; i += 2) if (seq >= ranges[i] && seq <= ranges[i + 1]) return true
  return false
}
