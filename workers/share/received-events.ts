/**
 * The user events and queries that an attached process has received. With them it can attach to the
 * next host process, or become it, without losing or repeating an event.
 */

import { RecentEvents } from '../../src/dispatch/delivery/recent-events.ts'
import type { Command } from '../../src/mail/commands.ts'
import type { EventPosition } from '../../src/mail/event-position.ts'
import { EVENT, EventReader } from '../../src/mail/event-records.ts'
import { type EventSummary, SummedEvents } from '../../src/mail/event-summary.ts'
import type { EventDelivery } from '../../src/mail/mail.ts'
import { type QueryOrigin, readQueryRecord } from '../../src/mail/query-records.ts'
import { BoundedMap } from '../../src/util/bounded-map.ts'
import { crashMemoryOf } from './member-state.ts'

/** As in dispatch. Beyond this, the oldest query cannot be answered after a hand-over. */
const MAX_QUERIES = 4_096

export class ReceivedEvents {
  readonly #clock: { readonly now: number }
  readonly #attachedAt: number
  readonly #first: number
  readonly #tracker: () => EventPosition | undefined
  readonly #recent: RecentEvents
  readonly #queries = new BoundedMap<string, { origin: QueryOrigin; deadline: number }>(MAX_QUERIES)
  /** What the member had delivered when this process first attached. */
  #earlier: EventSummary | undefined

  /**
   * `memory`: the member's crash memory at the time when this process first attached. `tracker`:
   * how far the application has got in each sender's stream.
   */
  constructor(memory: Uint8Array, clock: { readonly now: number }, tracker: () => EventPosition | undefined) {
    this.#first = crashMemoryOf(memory).memory.recall().eventTime
    this.#clock = clock
    this.#attachedAt = clock.now
    this.#tracker = tracker
    this.#recent = new RecentEvents(clock)
  }

  /**
   * Where gossip resumes if this process takes over. That includes the senders from before it
   * attached: an event that was in flight then is old for this process, but not for the others.
   */
  get position(): EventPosition {
    const first = this.#first
    const { next = 0, sequences: received = [] } = this.#tracker() ?? {}
    const idle = this.#earlier === undefined ? [] : this.#recent.all.unchangedSince(this.#earlier)
    const sequences = [...idle, ...received]
    return { first, next: Math.max(first, next), sequences, ageMs: this.#clock.now - this.#attachedAt }
  }

  /** Includes the events from before this process attached. */
  get summary(): EventSummary {
    return this.#recent.all.summary
  }

  /** The latest events, as packed records. */
  get recent(): Uint8Array {
    return this.#recent.missedBy(new SummedEvents()).records
  }

  add({ buffers, runs, earlier }: EventDelivery): void {
    this.#earlier ??= earlier
    if (earlier !== undefined) this.#recent.all.merge(earlier)
    for (let run = 0; run < runs.length; run += 3) {
      const reader = new EventReader(buffers[runs[run]], runs[run + 1])
      for (let left = runs[run + 2]; left > 0; left--, reader.next()) {
        if (reader.kind === EVENT.query) this.#addQuery(reader)
        else if (reader.kind === EVENT.userEvent && reader.lostEvents === 0) this.#recent.add(reader)
      }
    }
  }

  /** Adds the origin of its query to a response, since the next host process does not know it. */
  withOrigin(command: Command): Command {
    if (command.type !== 'respond') return command
    const query = this.#queries.get(`${command.lamportTime}:${command.queryId}`)
    const timeout = (query?.deadline ?? 0) - this.#clock.now
    return query !== undefined && timeout > 0 ? { ...command, origin: { ...query.origin, timeout } } : command
  }

  /** Sets the event clock of a crash memory back, so that gossip fetches the missing events. */
  rewound(bytes: Uint8Array): Uint8Array {
    const { memory, buffer } = crashMemoryOf(bytes)
    const { incarnation, memberTime, queryTime } = memory.recall()
    memory.saveNumbers(incarnation, memberTime, this.position.next, queryTime)
    return buffer
  }

  #addQuery(reader: EventReader): void {
    const { now } = this.#clock
    for (const [key, { deadline }] of this.#queries) {
      if (deadline >= now) break
      this.#queries.delete(key)
    }
    const { lamportTime, id, address, port, source, relayFactor, timeout } = readQueryRecord(reader)
    const origin = { lamportTime, id, address, port, source, relayFactor }
    this.#queries.set(`${lamportTime}:${id}`, { origin, deadline: now + timeout })
  }
}
