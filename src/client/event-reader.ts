/**
 * `client.events()`: events as an async iterator. At most `buffer` events are queued. When the
 * queue is full, its member events are dropped, since the member list replaces them; if there are
 * none, the oldest event is. The reader then first gets one `lagged` event with that list.
 */

import { eventsSettings } from '../cluster/events/events-options.ts'
import { isMemberEventType } from '../mail/event-records.ts'
import { assertKnownOptions } from '../options/validation.ts'
import { AsyncQueue } from '../util/async-queue.ts'
import type { ClientEvent, ClientEventType } from './event-types.ts'
import type { Member } from './member.ts'

export interface EventsOptions {
  /**
   * Types of the events. Default all. `lagged` comes in any case when events of these
   * types were lost.
   */
  types?: readonly ClientEventType[] | undefined
  /** Ends the iteration. */
  signal?: AbortSignal | undefined
  /** Number of events that may wait to be read. Default 4,096. */
  buffer?: number | undefined
  /**
   * Whether the first event is `members`, the member list at that moment. Default `members` if
   * `types` is left out or contains it.
   */
  initial?: 'members' | 'none' | undefined
}

/** A record, so that the compiler finds a missing type. */
const ALL_TYPES: Readonly<Record<ClientEventType, true>> = {
  'member-join': true,
  'member-leave': true,
  'member-failed': true,
  'member-update': true,
  'member-reap': true,
  members: true,
  'user-event': true,
  query: true,
  lagged: true,
  disconnected: true,
  reconnected: true,
}

export interface IteratorContext {
  members(): readonly Member[]
  /** Called when a reader begins to wait for an event, and when none waits any more. */
  waits(isWaiting: boolean): void
  /** Called once, when the reader takes no more events. */
  ended(): void
}

export class ClientEventIterator extends AsyncQueue<ClientEvent> {
  readonly #types: ReadonlySet<ClientEventType> | undefined
  readonly #context: IteratorContext
  /** The number of member events in the buffer. */
  #memberEvents = 0
  /** Read before the buffered events: `members` or `lagged`. */
  #first: ClientEvent | undefined

  /** Throws InvalidArgument for wrong options. */
  constructor(options: EventsOptions, context: IteratorContext) {
    assertKnownOptions('events', options, ['types', 'signal', 'buffer', 'initial'])
    const { types, capacity, signal, startsWithMembers } = eventsSettings(options, ALL_TYPES)
    super({ capacity, signal, onClose: context.ended, onWait: context.waits })
    this.#types = types
    this.#context = context
    if (startsWithMembers) this.#first = { type: 'members', members: context.members() }
  }

  push(event: ClientEvent): void {
    if (event.type !== 'lagged' && this.#types?.has(event.type) === false) return
    if (this.hasReader) return this.deliver(event)
    if (isMemberEventType(event.type)) this.#memberEvents += 1
    this.enqueue(event)
  }

  protected take(): ClientEvent | undefined {
    const event = this.#first ?? this.buffer.shift()
    this.#first = undefined
    if (event !== undefined && isMemberEventType(event.type)) this.#memberEvents -= 1
    return event
  }

  protected overflow(event: ClientEvent): void {
    this.buffer.push(event)
    const before = this.buffer.length
    if (this.#memberEvents === 0) this.buffer.shift()
    else this.buffer.keep(({ type }) => !isMemberEventType(type))
    this.#memberEvents = 0
    const lost = before - this.buffer.length + (this.#first?.type === 'lagged' ? this.#first.count : 0)
    this.#first = { type: 'lagged', count: lost, members: this.#context.members() }
  }

  protected override clear(): void {
    super.clear()
    this.#first = undefined
  }
}
