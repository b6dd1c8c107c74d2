/**
 * The mail between the processes of a host that share a member. One of them runs it. The others are
 * attached: their facades use the actors by this mail, as the facade of the first one does by that
 * of its thread.
 */
import type { Reply } from '../actors/actor.ts'
import type { Command } from '../actors/commands.ts'
import type { EventPosition } from '../actors/event-position.ts'
import type { DeliveryControl, Self, ToFacade } from '../actors/mail.ts'
import type { SerializedError } from '../errors/serialize.ts'

/** The first mail of a process that attaches. It stays readable for all versions, as JSON. */
export interface Hello {
  version: string
  pid: number
  nodeName: string
  label: string
  tags: Record<string, string>
  /** The user events that a process has heard which was attached before. */
  position?: EventPosition
}

/**
 * The answer to it, as JSON too. `later`: the member is about to end, and there will be another
 * process that runs it.
 */
export type Welcome = { state: 'welcome' | 'later' } | { state: 'refused'; reason: string }

/** To the process that runs the member. */
export type ToHost =
  | { type: 'command'; number: number; command: Command }
  | { type: 'control'; mail: DeliveryControl }
  /** Asks for a sign of life. */
  | { type: 'beat' }
  /** The threads of this process run, and it can continue the member. */
  | { type: 'warm' }

/**
 * To an attached process. `memory`: the crash memory of gossip, with which a process continues the
 * member.
 */
export type ToAttached =
  | { type: 'begin'; self: Self; memory: Uint8Array }
  /** `clocks`: the start of the crash memory, which changes all the time. */
  | { type: 'mail'; mail: ToFacade; clocks: Uint8Array }
  | { type: 'reply'; number: number; reply: Reply<unknown> }
  | { type: 'memory'; memory: Uint8Array }
  | { type: 'beat' }
  /** The process that runs the member is about to end, and asks this one to get ready for it. */
  | { type: 'prepare' }
  /** The member has closed its port. */
  | { type: 'closed'; memory: Uint8Array }

/**
 * The answer to `set-tags`: the tags of the process alone, and the error if the new tags of the
 * member are not sent, or not yet.
 */
export interface TagsSet {
  own: Record<string, string>
  error?: SerializedError
}

/** Bytes at the start of the crash memory: incarnation and Lamport times. */
export const CLOCKS = 32
