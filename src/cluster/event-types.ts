/** The events of a cluster, and the options of its calls. */
import type { MemberEventType } from '../actors/event-records.ts'
import type { Member, MemberStatus } from '../actors/member.ts'
import type {
  ConflictLost,
  ConflictUnresolved,
  ConnectionChange,
  DiskError,
  JoinRefusal,
  MemberRefused,
  MemberRestart,
  NameConflict,
  Notice,
  Restarted,
} from '../actors/notices.ts'
import type { SchemaIssue } from '../errors/errors.ts'
import type { HostStallAction } from '../options/options.ts'
import type { Payload, PayloadMethod } from './events/payload.ts'
import type { MemberBefore } from './members/member.ts'

export type { MemberEventType }

/** The events of a Cluster, with the arguments of their listeners. */
export interface ClusterEvents {
  'member-join': [MemberEvent]
  'member-leave': [MemberEvent]
  'member-failed': [MemberEvent]
  'member-update': [MemberEvent]
  'member-reap': [MemberEvent]
  'user-event': [UserEvent]
  /** User events of a member are lost. */
  'events-lost': [EventsLost]
  query: [QueryEvent]
  lagged: [Lagged]
  /** Two members have one name, and both answer. It may be the name of this member. */
  'name-conflict': [NameConflict]
  /** A member was started again before any other noticed. */
  'member-restart': [MemberRestart]
  /** A member was refused by `cidrsAllowed`, `validateNodeNames` or `admit`. */
  'member-refused': [MemberRefused]
  /** The cluster that the option `seeds` names refuses this member. */
  'join-refused': [JoinRefusal]
  /** `connection` has changed. */
  connection: [ConnectionChange]
  'host-stall': [HostStall]
  'host-recovered': [HostStall]
  /** Another member keeps the name of this one. This cluster is closed. */
  'conflict-lost': [ConflictLost]
  /** Another member has the name of this one, and no member answered which of them may keep it. */
  'conflict-unresolved': [ConflictUnresolved]
  /** The snapshot could not be read or written; it is tried again. */
  'disk-error': [DiskError]
  /** A thread crashed and was started again. */
  restarted: [Restarted]
  /** A handler or a listener failed. */
  'handler-failed': [HandlerFailed]
  /**
   * Something that a member sent does not fit a schema of `typed()`. For listeners only,
   * not for iterators.
   */
  invalid: [Invalid]
  /** Keys may have other owners now, see `owner()`. For listeners only, not for iterators. */
  'owners-changed': [OwnersChanged]
  /** This member may have missed events or messages. For listeners only, not for iterators. */
  resync: [Resync]
  /**
   * A thread crashed too often within a minute, or during a leave. The cluster is closed, and the
   * others will see a failure.
   */
  fatal: [Error]
}

/** State of this member. After `leave()` it still answers the others, until `shutdown()`. */
export type ClusterState = 'alive' | 'leaving' | 'left' | 'shutdown'

/** Which members to choose. What is left out does not matter. */
export interface MemberFilter {
  /** Exactly this name. */
  name?: string
  status?: MemberStatus
  /**
   * Tags that must have these values. A tag with comma-separated values, as a shared member has
   * them, matches each of its values and the whole string.
   */
  tags?: Record<string, string>
  /**
   * True: only members that take work, which are alive, do not drain, and are not known to be
   * stalled. False: only the others.
   */
  ready?: boolean | undefined
}

export interface JoinOptions {
  /**
   * Whether user events from before the join are ignored. Default: the option `ignoreOldEvents` of
   * the cluster, or false.
   */
  ignoreOldEvents?: boolean
  /** Ends the join. Members that were reached already stay in the list. */
  signal?: AbortSignal
}

export interface ForceLeaveOptions {
  /** Whether the member is forgotten at once, not after `tombstoneTimeout`. Default false. */
  prune?: boolean
}

export interface UserEventOptions {
  /**
   * Whether receivers may merge events of this name, and deliver only the newest. Default false.
   */
  coalesce?: boolean
}

/** The events that `handle()` can handle. */
export type HandledKind = 'query' | 'user-event'

/**
 * A handler of `handle`, or a listener of queries or user events, failed. `threw`: it threw, or its
 * promise was rejected, or its thread ended. `timeout`: it took too long, or its turn came after
 * the query's deadline. `queue-full`: it was not called. `unanswered`: its answer could not be
 * sent. `cut`: the member ended before the handler did.
 */
export interface HandlerFailed {
  readonly type: 'handler-failed'
  readonly kind: HandledKind
  /** Of the query or user event. */
  readonly name: string
  /** Of the query or user event; undefined where a thread failed between two calls. */
  readonly lamportTime: number | undefined
  readonly reason: 'threw' | 'timeout' | 'queue-full' | 'unanswered' | 'cut'
  readonly error: unknown
}

/**
 * The members that `owner` chooses from have changed, or their tags. The first one after a listener
 * was added may report members that were there before.
 */
export interface OwnersChanged {
  readonly type: 'owners-changed'
  /** The members that are ready now. */
  readonly members: readonly Member[]
}

export type ResyncCause =
  | 'events-lost'
  | 'lagged'
  | 'restarted'
  | 'connection'
  | 'member-join'
  | 'member-failed'
  | 'member-restart'

/**
 * This member may have missed events or messages. Discard or reload any state that they keep up to
 * date, such as a cache.
 */
export interface Resync {
  readonly type: 'resync'
  /** The types of the events that led to this one. They were emitted just before it. */
  readonly causes: readonly ResyncCause[]
}

/**
 * Something that a member sent does not fit its schema of `typed()`. Listeners of
 * `typed()` do not get it.
 */
export interface Invalid {
  readonly type: 'invalid'
  readonly what: 'tags' | 'user-event' | 'query' | 'answer'
  /** Of the user event or query; of the member, for tags. */
  readonly name: string
  /** Name of the member that sent it; undefined for user events of Serf agents. */
  readonly member: string | undefined
  readonly issues: readonly SchemaIssue[]
}

/** Something happened to members. They are shown as they were right after it. */
export interface MemberEvent {
  readonly type: MemberEventType
  readonly members: readonly Member[]
  /**
   * Only in `member-update`: the values of each member before its last change, in the order of
   * `members`. Undefined where several changes were merged into one event.
   */
  readonly previous?: readonly (MemberBefore | undefined)[]
}

/**
 * A user event of any member, this one too. Each is delivered once, and those of one member in the
 * order in which it sent them.
 */
export interface UserEvent extends Payload {
  readonly type: 'user-event'
  readonly name: string
  /** Higher than that of every event that the sender knew. */
  readonly lamportTime: number
  /** Whether the sender allows events of this name to be merged. */
  readonly coalesce: boolean
  /**
   * True if the event came with the state of another member, and not by itself. It was sent before
   * this member joined, or while it was cut off, or its message was lost. It may be old, and this
   * process may have had it before a restart.
   */
  readonly replayed?: true
  /**
   * Name of the member that says it has sent the event. Undefined for events of Serf agents, and
   * for those that came with the state of one. Without encryption keys, everybody who reaches the
   * port can send in any name.
   */
  readonly source?: string
}

/**
 * User events that this member cannot have any more. It comes in their place, before later events
 * of the same sender.
 */
export interface EventsLost {
  readonly type: 'events-lost'
  /** Name of the sender. */
  readonly source: string
  readonly count: number
}

/**
 * A query of any member, this one too. Each is delivered at most once, and expires
 * without an answer.
 */
export interface QueryEvent extends Payload {
  readonly type: 'query'
  readonly name: string
  readonly lamportTime: number
  /** Name of the member that asks. */
  readonly source: string
  /** Time until which answers count, in ms as `Date.now()` gives them. */
  readonly deadline: number
  /**
   * Sends an answer, once. It needs no `await`: a failure is logged, and the promise rejects only
   * for code that waits for it. It rejects with QueryAnswered for a second answer, QueryExpired
   * after the deadline, ResponseTooLarge or PacketTooLarge (a shorter answer may follow),
   * OriginUnnamed, and RelayTooLarge (the answer was sent, but not by way of other members).
   */
  respond(payload: Uint8Array | string): Promise<void>
}

/**
 * The event that a handler of `handle()` gets in its thread. The answer to a query is the value
 * that the handler returns.
 */
export type HandledEvent = Omit<UserEvent, PayloadMethod> | Omit<QueryEvent, PayloadMethod | 'respond'>

/**
 * A listener or reader was too slow, and `count` events were lost. `members` is the member list at
 * the point where it goes on, so that a copy of the list can be corrected. Member events are merged
 * and not lost, unless the policy says otherwise.
 */
export interface Lagged {
  readonly type: 'lagged'
  readonly count: number
  readonly members: readonly Member[]
}

/** The first event of an iterator: the member list at that moment. Listeners do not get it. */
export interface Members {
  readonly type: 'members'
  readonly members: readonly Member[]
}

export type {
  ConflictLost,
  ConflictUnresolved,
  Connection,
  ConnectionChange,
  DiskError,
  JoinRefusal,
  MemberRefused,
  MemberRestart,
  NameConflict,
  Restarted,
} from '../actors/notices.ts'

/**
 * The main thread was blocked for longer than the option `hostStall` allows, or runs again. Both
 * events come once it runs again.
 */
export interface HostStall {
  readonly type: 'host-stall' | 'host-recovered'
  /** How long it was blocked, in ms: so far, or altogether. */
  readonly stalledFor: number
  readonly action: HostStallAction
}

export type ClusterEvent =
  | MemberEvent
  | HostStall
  | UserEvent
  | EventsLost
  | QueryEvent
  | Lagged
  | Members
  | Notice
  | HandlerFailed
export type ClusterEventType = ClusterEvent['type']

/**
 * The events that an iterator with these types can give. `members` may come first, and
 * `lagged` at any time.
 */
export type ClusterEventOf<Type extends ClusterEventType> = NarrowedEvent<
  ClusterEvent,
  Type | 'members' | 'lagged'
>
type NarrowedEvent<Event extends ClusterEvent, Type> = Event extends ClusterEvent
  ? Event['type'] & Type extends never
    ? never
    : Event & { readonly type: Event['type'] & Type }
  : never
