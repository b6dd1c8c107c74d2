/**
 * Notices are events that change no member, such as a name conflict. They are rare and rate-limited
 * at the source, so they stay plain objects all the way to the application.
 */
import type { ActorName } from '../errors/errors.ts'
import type { Refusal, SeedOutcome } from '../errors/joins.ts'

/** An address on the network. */
export interface NoticeAddress {
  readonly ip: string
  readonly port: number
}

/** Two live members claim the same name. The earlier one stays in the member list. */
export interface NameConflict {
  readonly type: 'name-conflict'
  /** `self` if it is this member's name. */
  readonly about: 'self' | 'member'
  readonly name: string
  /** The address in the member list. */
  readonly existing: NoticeAddress
  /** The address of the other member. */
  readonly other: NoticeAddress
}

/**
 * A member restarted before its failure was detected, and has lost its state. For Serf agents,
 * this is inferred from a higher incarnation and a new join within 5 s.
 */
export interface MemberRestart {
  readonly type: 'member-restart'
  readonly name: string
  readonly ip: string
  readonly port: number
  readonly incarnation: number
  /**
   * The `processId` of the new process. Undefined if the member is shared, or sends no ID, like a
   * Serf agent.
   */
  readonly process: number | undefined
  /** Address and incarnation before the restart. */
  readonly previous: NoticeAddress & { readonly incarnation: number }
}

/** An admission rule rejected a member, which is therefore not listed. */
export interface MemberRefused {
  readonly type: 'member-refused'
  readonly name: string
  readonly ip: string
  readonly port: number
  readonly reason: string
}

/**
 * A join through the `seeds` option was refused, by either side. This is the equivalent of
 * `JoinRefused` for `join()`. The seeds are retried, and `connection` reports a success.
 */
export interface JoinRefusal {
  readonly type: 'join-refused'
  /** The likely reason. */
  readonly reason: Refusal
  /** A description of the reason. */
  readonly detail: string
  /** The result of each seed. */
  readonly outcomes: readonly SeedOutcome[]
}

/** A file could not be read or written. The operation is retried. */
export interface DiskError {
  readonly type: 'disk-error'
  readonly file: 'snapshot'
  readonly path: string
  /** The code of the operating system, such as ENOSPC. */
  readonly code: string
  readonly message: string
}

/** This member lost the vote on its name, and shuts down without leaving. */
export interface ConflictLost {
  readonly type: 'conflict-lost'
  readonly name: string
  /** The address of the other member. */
  readonly address: string
  readonly port: number
  /** Number of votes, and of those for this node. */
  readonly votes: number
  readonly votesForUs: number
}

/** Another member claims this member's name, and neither got a vote. Nothing changes. */
export interface ConflictUnresolved {
  readonly type: 'conflict-unresolved'
  readonly name: string
  readonly address: string
  readonly port: number
}

/**
 * An actor crashed, and all three were restarted with the same members, Lamport clocks, tags and
 * keys. In-flight calls and queries were rejected with ERR_ACTOR_EXITED, and user events in transit
 * may be lost. `members()` is complete again.
 */
export interface Restarted {
  readonly type: 'restarted'
  readonly actor: ActorName
  /** The error that it has thrown, or that has ended its thread; undefined if there was none. */
  readonly error: unknown
}

/**
 * `joined`: another member is alive. `joining`: this member is trying its seeds or snapshot, and
 * has not reached any member yet. `isolated`: it has lost all other members, or has none to try.
 */
export type Connection = 'joining' | 'joined' | 'isolated'

/** `connection` changed. If the application is slow, several changes are merged. */
export interface ConnectionChange {
  readonly type: 'connection'
  readonly connection: Connection
  readonly previous: Connection
}

export type Notice =
  | Restarted
  | NameConflict
  | MemberRestart
  | MemberRefused
  | JoinRefusal
  | DiskError
  | ConflictLost
  | ConflictUnresolved
  | ConnectionChange
