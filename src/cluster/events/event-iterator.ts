/**
 * `cluster.events()`: events as an async iterator. The policy decides about events that wait:
 *
 *     latest-per-member   member events are folded at once, to at most two for each member, and none
 *                         is lost; beyond the buffer the oldest other events are dropped
 *     drop-oldest         beyond the buffer the oldest events are dropped
 *     lossless            no event is dropped; the iterator ends with SubscriptionOverflow
 *
 * After dropped events comes one `lagged` event, with the member list at the point where
 * the iterator goes on.
 */

import type { Member } from '../../actors/member.ts'
import { InvalidArgument, SubscriptionOverflow } from '../../errors/errors.ts'
import { refuseNoSignal, refuseUnknown } from '../../options/checks.ts'
import { Fifo } from '../../util/fifo.ts'
import type { ClusterEvent, ClusterEventType, MemberEvent } from '../event-types.ts'
import { type DeliveredRecord, memberIn } from '../members/delivered-members.ts'
import { overlaid, ReaderFolding } from './reader-folding.ts'

export type DeliveryPolicy = 'latest-per-member' | 'drop-oldest' | 'lossless'

export interface EventsOptions {
  /**
   * Types of the events. Default all. `lagged` comes in any case when events of these
   * types were lost.
   */
  types?: readonly ClusterEventType[]
  /** Ends the iteration. */
  signal?: AbortSignal
  /** Number of events that may wait to be read. Folded ones do not count. Default 4,096. */
  buffer?: number
  /** The policy for events that wait. Default `latest-per-member`. */
  policy?: DeliveryPolicy
  /**
   * Whether the first event is `members`, the member list at that moment. Default `members` if
   * `types` is left out or contains it.
   */
  initial?: 'members' | 'none'
}

const DEFAULT_BUFFER_EVENTS = 4_096
const MEMBER_TYPES = ['member-join', 'member-leave', 'member-failed', 'member-update', 'member-reap'] as const
/** A record, so that the compiler finds a missing type. */
const ALL_TYPES: Readonly<Record<ClusterEventType, true>> = {
  'member-join': true,
  'member-leave': true,
  'member-failed': true,
  'member-update': true,
  'member-reap': true,
  members: true,
  'user-event': true,
  'events-lost': true,
  query: true,
  lagged: true,
  'name-conflict': true,
  'member-restart': true,
  'conflict-lost': true,
  'conflict-unresolved': true,
  'member-refused': true,
  'join-refused': true,
  'disk-error': true,
  connection: true,
  'host-stall': true,
  'host-recovered': true,
  restarted: true,
  'handler-failed': true,
}
const POLICIES: Readonly<Record<DeliveryPolicy, true>> = {
  'latest-per-member': true,
  'drop-oldest': true,
  lossless: true,
}

interface Waiting {
  event: ClusterEvent
  /** The members of the event as they were known before it. */
  before: readonly DeliveredRecord[]
  order: number
}

interface Reader {
  resolve(result: IteratorResult<ClusterEvent>): void
  reject(error: unknown): void
}

/** The cluster, as far as an iterator uses it. */
export interface IteratorContext {
  /** All members as the events delivered so far show them. */
  members(): readonly Member[]
  /** Called once, when the iterator takes no more events. */
  ended(iterator: EventIterator): void
}

export class EventIterator implements AsyncIterableIterator<ClusterEvent> {
  readonly policy: DeliveryPolicy
  readonly #types: ReadonlySet<ClusterEventType> | undefined
  readonly #buffer: number
  readonly #context: IteratorContext
  readonly #signal: AbortSignal | undefined
  readonly #onAbort = () => this.close()
  readonly #readers: Reader[] = []
  /** The event that is read before all others, and never dropped. */
  #first: ClusterEvent | undefined
  readonly #waiting = new Fifo<Waiting>()
  readonly #folded = new ReaderFolding()
  #order = 0
  #lost = 0
  #hasOverflowed = false
  #isDone = false

  /** Throws InvalidArgument for wrong options. */
  constructor(options: EventsOptions, context: IteratorContext) {
    refuseWrong(options)
    const { types, signal, buffer = DEFAULT_BUFFER_EVENTS, policy = 'latest-per-member' } = options
    this.#types = types === undefined ? undefined : new Set(types)
    this.#buffer = buffer
    this.policy = policy
    this.#context = context
    this.#signal = signal
    const { initial = types === undefined || types.includes('members') ? 'members' : 'none' } = options
    if (initial === 'members' && !signal?.aborted)
      this.#first = { type: 'members', members: context.members() }
    if (signal?.aborted) this.close()
    else signal?.addEventListener('abort', this.#onAbort, { once: true })
  }

  /** Whether it must get every event. */
  get isLossless(): boolean {
    return this.policy === 'lossless' && !this.#hasOverflowed && !this.#isDone
  }

  wants(type: ClusterEventType): boolean {
    return !this.#isDone && (this.#types === undefined || this.#types.has(type))
  }

  push(event: ClusterEvent, before: readonly DeliveredRecord[]): void {
    if (this.#hasOverflowed) this.#lost += 1
    else if (this.#readers.length > 0) this.#give(event)
    else if (this.policy === 'latest-per-member' && isMemberEvent(event)) this.#fold(event, before)
    else this.#add(event, before)
  }

  /**
   * Dispatch has dropped user events and queries, and folded member events, since the
   * application was too slow.
   */
  dropped(events: number, foldedEvents: number): void {
    const lost = this.wants('user-event') || this.wants('query') ? events : 0
    const folded = this.policy === 'lossless' && this.#wantsMembers ? foldedEvents : 0
    this.#lose(lost + folded)
  }

  /** Events of this number of members were lost in a crash of the actors. */
  lostInCrash(members: number): void {
    if (!this.#wantsMembers) return
    if (this.policy !== 'lossless') {
      // Later events do not follow from those that wait. The `lagged` event replaces them.
      this.#folded.clear()
      this.#waiting.keep(({ event }) => !isMemberEvent(event))
    }
    this.#lose(members)
  }

  get #wantsMembers(): boolean {
    return MEMBER_TYPES.some((type) => this.wants(type))
  }

  #lose(count: number): void {
    if (count === 0) return
    this.#lost += count
    if (this.policy === 'lossless') this.#overflow()
    // A reader that waits gets `lagged` at once.
    else if (this.#readers.length > 0) this.#give(this.#lagged())
  }

  next(): Promise<IteratorResult<ClusterEvent>> {
    const first = this.#first
    this.#first = undefined
    if (first !== undefined) return Promise.resolve({ done: false, value: first })
    if (this.#lost > 0 && !this.#hasOverflowed) return Promise.resolve({ done: false, value: this.#lagged() })
    const value = this.#take()
    if (value !== undefined) return Promise.resolve({ done: false, value })
    if (this.#hasOverflowed && !this.#isDone) return Promise.reject(this.#failure())
    if (this.#isDone) return Promise.resolve({ done: true, value: undefined })
    return new Promise((resolve, reject) => this.#readers.push({ resolve, reject }))
  }

  return(): Promise<IteratorResult<ClusterEvent>> {
    this.#first = undefined
    this.#waiting.clear()
    this.#folded.clear()
    this.close()
    return Promise.resolve({ done: true, value: undefined })
  }

  /** Takes no more events. Those that wait can still be read. */
  close(): void {
    if (this.#isDone) return
    this.#isDone = true
    this.#signal?.removeEventListener('abort', this.#onAbort)
    for (const { resolve } of this.#readers.splice(0)) resolve({ done: true, value: undefined })
    this.#context.ended(this)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  #give(event: ClusterEvent): void {
    this.#readers.shift()?.resolve({ done: false, value: event })
  }

  #fold(event: MemberEvent, before: readonly DeliveredRecord[]): void {
    this.#order += 1
    this.#folded.add(event, before, this.#order)
  }

  #add(event: ClusterEvent, before: readonly DeliveredRecord[]): void {
    if (this.policy === 'lossless' && this.#waiting.length >= this.#buffer) {
      this.#lost += 1
      this.#overflow()
      return
    }
    this.#order += 1
    this.#waiting.push({ event, before, order: this.#order })
    if (this.#waiting.length <= this.#buffer) return
    this.#waiting.shift()
    this.#lost += 1
  }

  /** The oldest event that waits. */
  #take(): ClusterEvent | undefined {
    const next = this.#waiting.first
    if (this.#folded.oldest < (next?.order ?? Number.POSITIVE_INFINITY)) return this.#folded.take()
    this.#waiting.shift()
    return next?.event
  }

  /**
   * A `lagged` event. Its members are those of all events delivered so far, except for changes
   * whose events still wait here.
   */
  #lagged(): ClusterEvent {
    const count = this.#lost
    this.#lost = 0
    const known = this.#folded.known()
    for (const { event, before } of this.#waiting) {
      if (!isMemberEvent(event)) continue
      for (const [i, { name }] of event.members.entries())
        if (!known.has(name)) known.set(name, memberIn(before[i]))
    }
    return { type: 'lagged', count, members: overlaid(this.#context.members(), known) }
  }

  /**
   * Events that wait can still be read, and then the error. Until it is read, further events
   * are counted as lost.
   */
  #overflow(): void {
    this.#hasOverflowed = true
    const [reader] = this.#readers.splice(0, 1)
    reader?.reject(this.#failure())
  }

  #failure(): SubscriptionOverflow {
    const error = new SubscriptionOverflow(this.#lost)
    this.close()
    return error
  }
}

function isMemberEvent(event: ClusterEvent): event is MemberEvent {
  return MEMBER_TYPES.some((type) => type === event.type)
}

function refuseWrong(options: EventsOptions): void {
  refuseUnknown('events', options, ['types', 'signal', 'buffer', 'policy', 'initial'])
  const { types, signal, buffer = DEFAULT_BUFFER_EVENTS, policy, initial } = options
  refuseNoSignal('events', signal)
  if (!Number.isInteger(buffer) || buffer < 1) {
    throw new InvalidArgument(`events: the buffer must be a whole number from 1, not ${buffer}`)
  }
  if (types !== undefined && !Array.isArray(types)) throw new InvalidArgument('events: types must be a list')
  const unknown = types?.find((type) => !Object.hasOwn(ALL_TYPES, type))
  if (unknown !== undefined) throw new InvalidArgument(`events: there are no events of type ${unknown}`)
  if (policy !== undefined && !Object.hasOwn(POLICIES, policy)) {
    throw new InvalidArgument(
      `events: there is no policy ${policy}, only ${Object.keys(POLICIES).join(', ')}`,
    )
  }
  if (initial !== undefined && initial !== 'members' && initial !== 'none') {
    throw new InvalidArgument("events: initial must be 'members' or 'none'")
  }
}
