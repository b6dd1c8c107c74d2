/**
 * `client.events()`: events as an async iterator. At most `buffer` events wait for the reader.
 * When there is no more room, the member events that wait are dropped, since the member list
 * replaces them, or if there are none, the oldest event. Then the reader first gets one `lagged`
 * event with that list.
 */
import type { MemberEventType } from '../actors/event-records.ts'
import { InvalidArgument } from '../errors/errors.ts'
import { refuseNoSignal, refuseUnknown } from '../options/checks.ts'
import { Fifo } from '../util/fifo.ts'
import type { ClientEvent, ClientEventType } from './event-types.ts'
import type { Member } from './member.ts'

export interface EventsOptions {
  /**
   * Types of the events. Default all. `lagged` comes in any case when events of these
   * types were lost.
   */
  types?: readonly ClientEventType[]
  /** Ends the iteration. */
  signal?: AbortSignal
  /** Number of events that may wait to be read. Default 4,096. */
  buffer?: number
  /**
   * Whether the first event is `members`, the member list at that moment. Default `members` if
   * `types` is left out or contains it.
   */
  initial?: 'members' | 'none'
}

const DEFAULT_BUFFER_EVENTS = 4_096

const MEMBER_EVENTS: readonly string[] = [
  'member-join',
  'member-leave',
  'member-failed',
  'member-update',
  'member-reap',
] satisfies MemberEventType[]

export function isMemberEvent(type: string): type is MemberEventType {
  return MEMBER_EVENTS.includes(type)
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

export interface EventReaderContext {
  members(): readonly Member[]
  /** Called when a reader begins to wait for an event, and when none waits any more. */
  waits(isWaiting: boolean): void
  /** Called once, when the reader takes no more events. */
  ended(reader: EventReader): void
}

export class EventReader implements AsyncIterableIterator<ClientEvent> {
  readonly #types: ReadonlySet<ClientEventType> | undefined
  readonly #buffer: number
  readonly #context: EventReaderContext
  readonly #signal: AbortSignal | undefined
  readonly #onAbort = () => this.close()
  readonly #waiting = new Fifo<ClientEvent>()
  /** Number of member events among those that wait. */
  #ofMembers = 0
  #calls: ((result: IteratorResult<ClientEvent>) => void)[] = []
  /** Read before the events that wait: `members` or `lagged`. */
  #first: ClientEvent | undefined
  #isDone = false

  /** Throws InvalidArgument for wrong options. */
  constructor(options: EventsOptions, context: EventReaderContext) {
    refuseWrong(options)
    const { types, signal, buffer = DEFAULT_BUFFER_EVENTS } = options
    const { initial = types === undefined || types.includes('members') ? 'members' : 'none' } = options
    this.#types = types === undefined ? undefined : new Set(types)
    this.#buffer = buffer
    this.#context = context
    this.#signal = signal
    if (signal?.aborted) this.close()
    else {
      if (initial === 'members') this.#first = { type: 'members', members: context.members() }
      signal?.addEventListener('abort', this.#onAbort, { once: true })
    }
  }

  push(event: ClientEvent): void {
    if (event.type !== 'lagged' && this.#types?.has(event.type) === false) return
    const call = this.#calls.shift()
    if (call !== undefined) {
      if (this.#calls.length === 0) this.#context.waits(false)
      return call({ done: false, value: event })
    }
    this.#waiting.push(event)
    if (isOfMembers(event)) this.#ofMembers += 1
    if (this.#waiting.length > this.#buffer) this.#drop()
  }

  next(): Promise<IteratorResult<ClientEvent>> {
    const value = this.#first ?? this.#shift()
    this.#first = undefined
    if (value !== undefined) return Promise.resolve({ done: false, value })
    if (this.#isDone) return Promise.resolve({ done: true, value: undefined })
    if (this.#calls.length === 0) this.#context.waits(true)
    return new Promise((resolve) => this.#calls.push(resolve))
  }

  return(): Promise<IteratorResult<ClientEvent>> {
    this.#first = undefined
    this.#waiting.clear()
    this.close()
    return Promise.resolve({ done: true, value: undefined })
  }

  /** Takes no more events. Those that wait can still be read. */
  close(): void {
    if (this.#isDone) return
    this.#isDone = true
    this.#signal?.removeEventListener('abort', this.#onAbort)
    if (this.#calls.length > 0) this.#context.waits(false)
    for (const call of this.#calls.splice(0)) call({ done: true, value: undefined })
    this.#context.ended(this)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  #shift(): ClientEvent | undefined {
    const event = this.#waiting.shift()
    if (event !== undefined && isOfMembers(event)) this.#ofMembers -= 1
    return event
  }

  #drop(): void {
    const before = this.#waiting.length
    if (this.#ofMembers === 0) this.#waiting.shift()
    else this.#waiting.keep((event) => !isOfMembers(event))
    this.#ofMembers = 0
    const lost = before - this.#waiting.length + (this.#first?.type === 'lagged' ? this.#first.count : 0)
    this.#first = { type: 'lagged', count: lost, members: this.#context.members() }
  }
}

function isOfMembers({ type }: ClientEvent): boolean {
  return isMemberEvent(type)
}

function refuseWrong(options: EventsOptions): void {
  refuseUnknown('events', options, ['types', 'signal', 'buffer', 'initial'])
  const { types, signal, buffer = DEFAULT_BUFFER_EVENTS, initial } = options
  refuseNoSignal('events', signal)
  if (!Number.isInteger(buffer) || buffer < 1)
    throw new InvalidArgument(`events: the buffer must be a whole number from 1, not ${buffer}`)
  if (types !== undefined && !Array.isArray(types)) throw new InvalidArgument('events: types must be a list')
  const unknown = types?.find((type) => !Object.hasOwn(ALL_TYPES, type))
  if (unknown !== undefined) throw new InvalidArgument(`events: there are no events of type ${unknown}`)
  if (initial !== undefined && initial !== 'members' && initial !== 'none')
    throw new InvalidArgument("events: initial must be 'members' or 'none'")
}
