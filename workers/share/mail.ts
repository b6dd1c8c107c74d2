/**
 * The messages between the host process of a share, which runs the member, and an attached process.
 * They follow the handshake of `handshake.ts`. A change to them needs a new `PROTOCOL`.
 */

import type { SerializedError } from '../../src/errors/serialize.ts'
import type { Reply } from '../../src/mail/actor.ts'
import type { Command } from '../../src/mail/commands.ts'
import type { DeliveryControl, Self, ToFacade, ToRelay } from '../../src/mail/mail.ts'
import type { Overrides, Tags } from './processes.ts'

/**
 * The progress after `prepare`. `preparing` is repeated. `unable`: the thread cannot be started.
 */
export type Readiness = 'preparing' | 'ready' | 'unable'

export type ToHost =
  | { type: 'command'; commandId: number; command: Command }
  | { type: 'control'; mail: DeliveryControl }
  | { type: 'relay'; mail: ToRelay }
  /** Requests a heartbeat. */
  | { type: 'beat' }
  | { type: 'readiness'; readiness: Readiness }
  /** The process shuts down. A connection that ends without this may be that of a crash. */
  | { type: 'goodbye' }

/** The state that every attached process keeps, so that it can take over after a crash. */
export interface Replica {
  /** The crash memory of gossip. */
  memory: Uint8Array
  overrides: Overrides
  /** The number of processes besides the host process, without those that have left. */
  processes: number
}

/** Only the host process reports the crash of a process. */
export type ForAttached = Exclude<ToFacade, { type: 'process-crashed' }>

export type ToAttached =
  | { type: 'begin'; self: Self; replica: Replica }
  /** `clocks`: the start of the crash memory, which changes all the time. */
  | { type: 'mail'; mail: ForAttached; clocks: Uint8Array }
  | { type: 'reply'; commandId: number; reply: Reply<unknown> }
  | { type: 'replica'; replica: Replica }
  | { type: 'beat' }
  /** The host process is about to exit, and asks this one to start the member's thread. */
  | { type: 'prepare' }
  /** Another process was ready first. */
  | { type: 'dismiss' }
  /** The member has closed its port. `successor`: the process that was chosen to take over. */
  | { type: 'closed'; replica: Replica; successor: 'you' | 'other' | 'none' }

/**
 * The reply to `set-tags`: the tags of the process alone, and the error if the new tags of the
 * member have not been broadcast.
 */
export interface TagsSet {
  own: Tags
  error?: SerializedError | undefined
}

/** The size of the incarnation and the Lamport clocks at the start of the crash memory. */
export const CLOCKS_BYTES = 32
