/**
 * A numbered log of recent events, serialized for streams. All readers share it. A reader is only a
 * position in the log, so a slow reader costs no memory. A reader that falls behind the oldest
 * event restarts with a snapshot.
 */
import type { NumberedEvent } from './page-state.ts'
import type { EventRecord } from './records.ts'

interface LoggedEvent extends NumberedEvent {
  /** Created for the first reader that needs it. */
  text: string | undefined
}

export class EventLog {
  /** Distinguishes the numbers of this log from those before a restart. */
  readonly #epoch: string
  readonly #limit: number
  readonly #entries: LoggedEvent[] = []
  /** The number of the last event. */
  #last = 0
  #total = 0

  constructor(epoch: string, limit = 1_024) {
    this.#epoch = epoch
    this.#limit = limit
  }

  get last(): number {
    return this.#last
  }

  /** The number of all events so far, including the evicted ones. */
  get total(): number {
    return this.#total
  }

  add(event: EventRecord): void {
    this.#last += 1
    this.#total += 1
    this.#entries.push({ seq: this.#last, event, text: undefined })
    // Many entries are removed at a time, since each removal moves all others.
    if (this.#entries.length >= this.#limit * 2) this.#entries.splice(0, this.#limit)
  }

  /** Sends a snapshot to all readers, after changes of members without an event. */
  interrupt(): void {
    this.#entries.length = 0
    this.#last += 1
  }

  /** The newest events, oldest first. */
  newest(count: number): EventRecord[] {
    return this.#entries.slice(-count).map(({ event }) => event)
  }

  /** The same with their numbers. */
  numbered(count: number): NumberedEvent[] {
    return this.#entries.slice(-count).map(({ seq, event }) => ({ seq, event }))
  }

  /**
   * All events after `seq`, as one string of server-sent events. Undefined if some were evicted.
   */
  textAfter(seq: number): string | undefined {
    const missing = this.#last - seq
    if (missing < 0 || missing > this.#entries.length) return undefined
    let text = ''
    for (let i = this.#entries.length - missing; i < this.#entries.length; i++) {
      const entry = this.#entries[i]
      entry.text ??= this.message(entry.seq, entry.event)
      text += entry.text
    }
    return text
  }

  /** One server-sent event. JSON contains no line ends, so the data is one line. */
  message(seq: number, data: unknown, type = ''): string {
    const name = type === '' ? '' : `event: ${type}\n`
    return `${name}id: ${this.#epoch}-${seq}\ndata: ${JSON.stringify(data)}\n\n`
  }

  /** The number in the last id of a reader; undefined if the id is not from this log. */
  seqOf(id: string): number | undefined {
    if (!id.startsWith(`${this.#epoch}-`)) return undefined
    const seq = Number(id.slice(this.#epoch.length + 1))
    return Number.isSafeInteger(seq) && seq >= 0 ? seq : undefined
  }
}
