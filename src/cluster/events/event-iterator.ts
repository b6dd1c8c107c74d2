/**
 * `cluster.events()`: events as an async iterator. The policy decides what happens to queued
 * events:
 *
 *     latest-per-member   member events are folded to at most two per member, and none is lost;
 *                         beyond the buffer the oldest other events are dropped
 *     drop-oldest         beyond the buffer the oldest events are dropped
 *     lossless            no event is dropped; the iterator ends with SubscriptionOverflow
 *
 * Dropped events are followed by one `lagged` event, with the member list at the point where the
 * iterator resumes.
 */

import { InvalidArgument, SubscriptionOverflow } from '../../errors/errors.ts'
import { isMemberEventType } from '../../mail/event-records.ts'
import type { Member } from '../../mail/member.ts'
import { assertKnownOptions } from '../../options/validation.ts'
import { AsyncQueue, type MessageReader } from '../../util/async-queue.ts'
import { messageOf } from '../../util/error-text.ts'
import type { ClusterEvent, ClusterEventType, MemberEvent } from '../event-types.ts'
import { type DeliveredRecord, memberIn } from '../members/delivered-members.ts'
import { eventsSettings } from './events-options.ts'
import { overlaid, ReaderFolding } from './reader-folding.ts'

/**
 * What an iterator of `events()` does when its buffer is full:
 *
 * - `latest-per-member` merges member events, to at most two for each member, and drops the oldest user
 *   events and queries.
 * - `drop-oldest` drops the oldest events of any type.
 * - `lossless` throws SubscriptionOverflow.
 *
 * With the first two, one `lagged` event follows a loss. It has the current `members`, from which you can
 * repair your own copy of the list.
 */
export type DeliveryPolicy = 'latest-per-member' | 'drop-oldest' | 'lossless'

export interface EventsOptions {
  /** The event types to yield, by default all. `lagged` is always yielded after a loss. */
  types?: readonly ClusterEventType[] | undefined
  /** Ends the iteration. */
  signal?: AbortSignal | undefined
  /**
   * The maximum number of unread events. Merged member events do not count.
   * @default 4,096
   */
  buffer?: number | undefined
  /**
   * What to drop when the buffer is full.
   * @default 'latest-per-member'
   */
  policy?: DeliveryPolicy | undefined
  /**
   * Whether the first event is `members`, the current member list.
   * @default 'members', unless `types` excludes it
   */
  initial?: 'members' | 'none' | undefined
}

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
  'messages-lost': true,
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

interface BufferedEvent {
  event: ClusterEvent
  /** The members of the event as they were known before it. */
  before: readonly DeliveredRecord[]
  order: number
}

/** The cluster, as far as an iterator uses it. */
export interface IteratorContext {
  /** All members as the events delivered so far show them. */
  members(): readonly Member[]
  /** Called once, when the iterator takes no more events. */
  ended(): void
}

export class EventIterator extends AsyncQueue<ClusterEvent, BufferedEvent> implements MessageReader {
  readonly policy: DeliveryPolicy
  hasDiscarded = false
  readonly #types: ReadonlySet<ClusterEventType> | undefined
  readonly #context: IteratorContext
  /** The event that is read before all others, and never dropped. */
  #first: ClusterEvent | undefined
  readonly #folded = new ReaderFolding()
  #order = 0
  #lost = 0
  #hasOverflowed = false

  /** Throws InvalidArgument for wrong options. */
  constructor(options: EventsOptions, context: IteratorContext) {
    assertKnownOptions('events', options, ['types', 'signal', 'buffer', 'policy', 'initial'])
    const { types, capacity, signal, startsWithMembers } = eventsSettings(options, ALL_TYPES)
    const policy = validatePolicy(options.policy)
    super({ capacity, signal, onClose: context.ended })
    this.policy = policy
    this.#types = types
    this.#context = context
    if (startsWithMembers) this.#first = { type: 'members', members: context.members() }
  }

  /** Whether it must get every event. */
  get isLossless(): boolean {
    return this.policy === 'lossless' && !this.#hasOverflowed && !this.isClosed
  }

  /** Only user events count. A drain waits for queries by their deadlines, and causes member events itself. */
  get unread(): number {
    let count = 0
    for (const { event } of this.buffer) if (event.type === 'user-event') count += 1
    return count
  }

  get isHandling(): boolean {
    return this.current?.type === 'user-event'
  }

  wants(type: ClusterEventType): boolean {
    return !this.isClosed && (this.#types === undefined || this.#types.has(type))
  }

  push(event: ClusterEvent, before: readonly DeliveredRecord[]): void {
    const order = ++this.#order
    if (this.#hasOverflowed) this.#lost += 1
    else if (this.hasReader) this.deliver(event)
    else if (this.policy === 'latest-per-member' && isMemberEvent(event))
      this.#folded.add(event, before, order)
    else this.enqueue({ event, before, order })
  }

  /**
   * Dispatch has dropped user events and queries, and folded member events, since the
   * application was too slow.
   */
  onDropped(events: number, foldedEvents: number): void {
    const lost = this.wants('user-event') || this.wants('query') ? events : 0
    const folded = this.policy === 'lossless' && this.#wantsMembers ? foldedEvents : 0
    this.#lose(lost + folded)
  }

  /** Events of this number of members were lost in a crash of the actors. */
  onLostInCrash(members: number): void {
    if (!this.#wantsMembers) return
    if (this.policy !== 'lossless') {
      // Later events do not follow from the queued ones. The `lagged` event replaces them.
      this.#folded.clear()
      this.buffer.keep(({ event }) => !isMemberEvent(event))
    }
    this.#lose(members)
  }

  get #wantsMembers(): boolean {
    return MEMBER_TYPES.some((type) => this.wants(type))
  }

  #lose(count: number): void {
    if (count === 0) return
    this.#lost += count
    if (this.policy === 'lossless') this.#hasOverflowed = true
    if (!this.hasReader) return
    if (this.#hasOverflowed) this.#fail()
    else this.deliver(this.#lagged())
  }

  protected overflow(entry: BufferedEvent): void {
    if (this.policy !== 'lossless') {
      this.buffer.shift()
      this.buffer.push(entry)
    }
    this.#lose(1)
  }

  protected take(): ClusterEvent | undefined {
    const first = this.#first
    this.#first = undefined
    if (first !== undefined) return first
    if (this.#lost > 0 && !this.#hasOverflowed) return this.#lagged()
    if (this.#folded.oldest < (this.buffer.first?.order ?? Number.POSITIVE_INFINITY))
      return this.#folded.take()
    if (this.#hasOverflowed && this.buffer.length === 0) this.#fail()
    return this.buffer.shift()?.event
  }

  protected override clear(): void {
    this.hasDiscarded ||= this.unread > 0
    super.clear()
    this.#first = undefined
    this.#folded.clear()
    this.#lost = 0
  }

  /**
   * A `lagged` event. Its members are those of all events delivered so far, except for changes
   * whose events still wait here.
   */
  #lagged(): ClusterEvent {
    const count = this.#lost
    this.#lost = 0
    const known = this.#folded.known()
    for (const { event, before } of this.buffer) {
      if (!isMemberEvent(event)) continue
      for (const [i, { name }] of event.members.entries())
        if (!known.has(name)) known.set(name, memberIn(before[i]))
    }
    return { type: 'lagged', count, members: overlaid(this.#context.members(), known) }
  }

  /** Called when the buffered events have been read, so the error counts all events until then. */
  #fail(): void {
    this.close(new SubscriptionOverflow(this.#lost))
  }
}

function isMemberEvent(event: ClusterEvent): event is MemberEvent {
  return isMemberEventType(event.type)
}

function validatePolicy(policy: DeliveryPolicy = 'latest-per-member'): DeliveryPolicy {
  if (typeof policy === 'string' && Object.hasOwn(POLICIES, policy)) return policy
  throw new InvalidArgument(
    `events: there is no policy ${messageOf(policy)}, only ${Object.keys(POLICIES).join(', ')}`,
  )
}
