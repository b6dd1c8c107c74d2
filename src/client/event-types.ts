/**
 * The events of an agent's clients. Their names are those of a `Cluster`, so that an application
 * can switch between the two. Fields that an agent does not report are missing from the types.
 */

import type * as cluster from '../cluster/event-types.ts'
import type { Sendable } from '../mail/sendable.ts'
import type { Member } from './member.ts'

/** Members changed. `members` has their state right after the change. */
export interface MemberEvent {
  readonly type: cluster.MemberEventType
  readonly members: readonly Member[]
  /**
   * Only in `member-update`: the values of each member before the change, in the order of
   * `members`.
   */
  readonly previous?: readonly Member[]
}

/** A user event of any member. Each is delivered at most once. */
export type UserEvent = Omit<cluster.UserEvent, 'replayed'>

/** A query from any member. Each is delivered at most once, and expires if it gets no response. */
export interface QueryEvent extends Omit<cluster.QueryEvent, 'source' | 'deadline' | 'respond'> {
  /**
   * Sends the member's response. Of all clients of the agent, the first response wins. You do not
   * need to await it: an unhandled failure is logged. Rejects with QueryAnswered, QueryExpired,
   * ResponseTooLarge or AgentUnavailable.
   */
  respond(payload: Sendable): Promise<void>
}

/**
 * The application fell behind, or the agent dropped events. `count` is the number of lost events,
 * or 0 if it is unknown. `members` is the member list at the point where delivery resumes.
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

/** The connection to the agent was lost. The client tries to connect until it is closed. */
export interface Disconnected {
  readonly type: 'disconnected'
  readonly error: Error
}

/**
 * The client has reconnected. An unknown number of user events and queries from the gap are lost.
 * Member changes from that time follow as events.
 */
export interface Reconnected {
  readonly type: 'reconnected'
  /** The start and end of the gap, as Unix time in ms. */
  readonly missedFrom: number
  readonly missedUntil: number
}

export type ClientEvent = MemberEvent | UserEvent | QueryEvent | Lagged | Members | Disconnected | Reconnected
export type ClientEventType = ClientEvent['type']

/** The events of a Client, with the arguments of their listeners. */
export interface ClientEvents {
  /** Members joined or rejoined. */
  'member-join': [MemberEvent]
  /** Members left gracefully. */
  'member-leave': [MemberEvent]
  /** Members crashed or became unreachable. */
  'member-failed': [MemberEvent]
  /** Members changed, for example their tags. */
  'member-update': [MemberEvent]
  /** Failed or left members were removed from the list. */
  'member-reap': [MemberEvent]
  /** A member sent a user event. */
  'user-event': [UserEvent]
  /** A member sent a query. Respond with its `respond()`. */
  query: [QueryEvent]
  /** The application fell behind, and events were dropped. */
  lagged: [Lagged]
  /** The connection to the agent was lost. The client tries to reconnect. */
  disconnected: [Disconnected]
  /** The client has reconnected, and may have missed user events and queries. */
  reconnected: [Reconnected]
}

/**
 * The events that an iterator with these types can yield. `members` may come first, and `lagged` at
 * any time.
 */
export type ClientEventOf<Type extends ClientEventType> = NarrowedEvent<
  ClientEvent,
  Type | 'members' | 'lagged'
>
type NarrowedEvent<Event extends ClientEvent, Type> = Event extends ClientEvent
  ? Event['type'] & Type extends never
    ? never
    : Event & { readonly type: Event['type'] & Type }
  : never
