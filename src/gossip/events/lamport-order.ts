/**
 * Sorts user events and queries that arrived together by Lamport time, so that they are delivered
 * in the order in which they were sent.
 *
 * Serf agents get this order differently: a sender puts its newest message first, and memberlist
 * reads a packet from its end. Sorting works for every packet, even if the longest message comes
 * first or a burst spans several packets.
 */

import { EMPTY } from '../../util/bytes.ts'
import { SERF } from '../../wire/message-types.ts'
import { QueryCursor, readQuery } from '../../wire/messages/queries.ts'
import { lamportTimeOfEvent } from '../../wire/messages/user-events.ts'

/**
 * The positions of messages in a batch. The arrays are reused, so that events produce no garbage.
 */
class Messages {
  readonly #starts: number[] = []
  readonly #ends: number[] = []
  readonly #times: number[] = []
  #count = 0

  add(start: number, end: number): void {
    this.#starts[this.#count] = start
    this.#ends[this.#count] = end
    this.#count += 1
  }

  /** Visits all messages in the order of their Lamport times, and removes them. */
  release(visit: (start: number, end: number) => void, timeOf: (start: number, end: number) => number): void {
    const count = this.#count
    this.#count = 0
    if (count === 0) return
    let isAscending = true
    let isDescending = true
    for (let i = 0; i < count && count > 1; i++) {
      const time = timeOf(this.#starts[i], this.#ends[i])
      this.#times[i] = time
      if (i === 0) continue
      if (time < this.#times[i - 1]) isAscending = false
      else isDescending = false
    }
    if (isAscending) for (let i = 0; i < count; i++) visit(this.#starts[i], this.#ends[i])
    // One packet of a Serf agent has the newest first.
    else if (isDescending) for (let i = count - 1; i >= 0; i--) visit(this.#starts[i], this.#ends[i])
    else {
      const order = Array.from({ length: count }, (_, i) => i)
      order.sort((a, b) => this.#times[a] - this.#times[b])
      for (const i of order) visit(this.#starts[i], this.#ends[i])
    }
  }
}

export class LamportOrder {
  /** User events and queries have separate Lamport clocks. Events come first, as in Serf. */
  readonly #events = new Messages()
  readonly #queries = new Messages()
  readonly #query = new QueryCursor()

  /**
   * Keeps a message for `release`, if it is a user event or a query. Memberlist's type
   * byte is at `start`.
   */
  keep(bytes: Uint8Array, start: number, end: number): boolean {
    const type = end - start < 2 ? undefined : bytes[start + 1]
    if (type === SERF.userEvent) this.#events.add(start, end)
    else if (type === SERF.query) this.#queries.add(start, end)
    else return false
    return true
  }

  /** Visits the kept messages, which are all in `bytes`, and removes them. */
  release(bytes: Uint8Array, visit: (start: number, end: number) => void): void {
    this.#events.release(visit, (start, end) => lamportTimeOfEvent(bytes, start + 2, end))
    this.#queries.release(visit, (start, end) =>
      readQuery(this.#query, bytes, start + 2, end) ? this.#query.lamportTime : 0,
    )
    this.#query.bytes = EMPTY
  }
}
