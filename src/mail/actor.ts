/**
 * Types shared by the three actors.
 *
 * An actor is a plain state machine. It receives mail together with the current time, and exposes
 * its next deadline as a number. Every side effect is a call to its environment, which only
 * enqueues, so no actor ever runs inside the turn of another. This lets the same actors run in
 * worker threads, in a single thread and in the simulator.
 */

import type { SerializedError } from '../errors/serialize.ts'

/** A state machine that owns one part of a member. Times are monotonic milliseconds. */
export interface Actor<Mail> {
  /** Handles one mail. `now` is the time at the start of the turn. */
  receive(mail: Mail, now: number): void
  /** Runs the work that is due at `now`. An early call has no effect. */
  wake(now: number): void
  /** The next deadline for `wake`: `Infinity` if there is none, in the past if work is due. */
  readonly wakeAt: number
}

/** The time of the current turn. It is set once per turn and shared by all components of an actor. */
export interface Clock {
  /** Monotonic milliseconds. */
  now: number
}

/** A component of an actor that has its own deadline. An early `wake` has no effect. */
export interface TimedComponent {
  readonly wakeAt: number
  wake(): void
}

/**
 * The earliest deadline of these components. Runs in every turn, so it avoids allocating an iterator.
 */
export function firstWake(components: readonly TimedComponent[]): number {
  let first = Number.POSITIVE_INFINITY
  for (let i = 0; i < components.length; i++) {
    const { wakeAt } = components[i]
    if (wakeAt < first) first = wakeAt
  }
  return first
}

/** Backlogs are counted separately for alive messages and for all other mail. */
export type Lane = 'alive' | 'others'

/** A channel to another actor. The sender bounds it by checking the backlog before it sends. */
export interface Mailbox<Mail> {
  /** Appends mail to the receiver's mailbox. Never runs the receiver. */
  send(mail: Mail): void
  /** The weight of the unprocessed mail in a lane. Mail without `weight` counts as 1. */
  backlog(lane: Lane): number
}

/** The result of a command. `after` is the number of the last event that it caused, or 0. */
export type Reply<Value> = { ok: true; value: Value; after: number } | { ok: false; error: SerializedError }
