/**
 * Folding collapses the queued events of one member when the application cannot keep up. The result
 * is a valid sequence of at most two events, which leads from the state that the application last
 * saw to the current one.
 *
 *     known               now               events
 *     any but alive       alive             join
 *     nothing or left     failed            join, failed
 *     nothing             left              join, leave
 *     alive               failed or left    failed or leave
 *     failed              left              leave
 *     alive               nothing (reaped)  failed or leave, reap
 *     failed or left      nothing (reaped)  reap
 *
 * If the two states are equal, the result depends on why the events were queued: see `foldEvents`
 * for a slow application, and `coalesceEvents` in `waiting-members.ts` for coalescing.
 */

import type { Template } from '../util/columns.ts'
import { copyColumn, grownLength, longer, partOf } from '../util/columns.ts'
import { EVENT, STATUS, withEvent } from './event-records.ts'

/**
 * A member's state according to the events delivered so far. `nothing` means that there was no
 * event, or that the member was reaped.
 */
export type DeliveredState = 'nothing' | 'alive' | 'failed' | 'left'

/** Indexed by the value in the column, whose initial value is 0. */
const STATES: readonly DeliveredState[] = ['nothing', 'alive', 'failed', 'left']

/** The delivered state of each row, in one byte. It determines the member's next event. */
export class DeliveredStates {
  #states = new Uint8Array(0)

  of(row: number): DeliveredState {
    return row < this.#states.length ? STATES[this.#states[row]] : 'nothing'
  }

  set(row: number, state: DeliveredState): void {
    const { length } = this.#states
    if (row >= length) this.#states = longer(this.#states, new Uint8Array(grownLength(length, row + 1)))
    this.#states[row] = STATES.indexOf(state)
  }

  // Simulator

  /** Copies the states of a template. Only the local node may have a state yet. */
  copyFrom(template: Template<DeliveredStates>): void {
    this.#states = longer(this.#states.subarray(0, 1), new Uint8Array(template.rows))
    copyColumn(
      this.#states,
      partOf(template, (states) => states.#states),
    )
  }
}

/** The delivered state of a member that the application saw before a crash. */
export function deliveredStateOf(status: number): DeliveredState {
  if (status === STATUS.failed) return 'failed'
  return status === STATUS.left ? 'left' : 'alive'
}

/** The state after one more event. */
export function stateAfter(known: DeliveredState, event: number): DeliveredState {
  switch (event) {
    case EVENT.memberJoin:
      return 'alive'
    case EVENT.memberFailed:
      return 'failed'
    case EVENT.memberLeave:
      return 'left'
    case EVENT.memberReap:
      return 'nothing'
    default:
      return known
  }
}

/** Whether an event can follow this state. */
export function isLegal(known: DeliveredState, event: number): boolean {
  switch (event) {
    case EVENT.memberJoin:
      return known !== 'alive'
    case EVENT.memberFailed:
      return known === 'alive'
    case EVENT.memberLeave:
      return known === 'alive' || known === 'failed'
    case EVENT.memberUpdate:
      return known === 'alive'
    case EVENT.memberReap:
      return known === 'failed' || known === 'left'
    default:
      return true
  }
}

/**
 * The events that lead from one state to another. `departure` is how the member last went away:
 * `memberFailed` or `memberLeave`.
 */
export function eventsBetween(known: DeliveredState, now: DeliveredState, departure: number): number[] {
  if (now === 'alive') return [EVENT.memberJoin]
  if (now === 'nothing') return known === 'alive' ? [departure, EVENT.memberReap] : [EVENT.memberReap]
  const isPossible = isLegal(known, eventOf(now))
  return isPossible ? [eventOf(now)] : [EVENT.memberJoin, eventOf(now)]
}

/**
 * Folds the events of a member that were queued for a slow application. A member that was away in
 * between may have lost its state, so a departure and return, or a join and departure, is
 * preserved.
 */
export function foldEvents(known: DeliveredState, events: readonly number[]): number[] {
  const now = events.reduce(stateAfter, known)
  if (now !== known) return eventsBetween(known, now, lastDeparture(events) ?? EVENT.memberFailed)
  if (now === 'nothing') return []
  if (now !== 'alive') return events.includes(EVENT.memberJoin) ? [EVENT.memberJoin, eventOf(now)] : []
  const departure = lastDeparture(events)
  if (departure !== undefined) return [departure, EVENT.memberJoin]
  return events.includes(EVENT.memberUpdate) ? [EVENT.memberUpdate] : []
}

function eventOf(state: 'failed' | 'left'): number {
  return state === 'left' ? EVENT.memberLeave : EVENT.memberFailed
}

function lastDeparture(events: readonly number[]): number | undefined {
  return events.findLast((event) => event === EVENT.memberFailed || event === EVENT.memberLeave)
}

/** The status of a member right after an event. */
export const STATUS_AFTER: Partial<Record<number, number>> = {
  [EVENT.memberJoin]: STATUS.alive,
  [EVENT.memberFailed]: STATUS.failed,
  [EVENT.memberLeave]: STATUS.left,
}

/**
 * Builds records for these events from the member's newest record. The last one shows the current
 * member; an earlier one has the status that matches its event.
 */
export function recordsOf(events: readonly number[], newest: Uint8Array): Uint8Array[] {
  const last = events.length - 1
  return events.map((event, i) => withEvent(newest, event, i < last ? STATUS_AFTER[event] : undefined))
}
