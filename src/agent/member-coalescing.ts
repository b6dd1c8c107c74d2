/**
 * Coalesces member events for event handlers and streams, as Serf's `memberEventCoalescer`. They
 * are held back for a short time, and sent as one event for each type. The log is not delayed.
 *
 * The rules are those of `mail/event-folding.ts`. A member that went and came back meanwhile is
 * no event, unless its tags or its address have changed, and neither is one that came and went.
 */
import { isDeepStrictEqual } from 'node:util'
import { type DeliveredState, eventsBetween, stateAfter } from '../mail/event-folding.ts'
import { EVENT, MEMBER_EVENTS } from '../mail/event-records.ts'
import type { MemberKind } from './event-filters.ts'
import { isSameAddress } from './member-moves.ts'
import type { RpcMember } from './rpc/records.ts'

/** The order of events that are sent together. A member can be in two of them. */
const FLUSH_ORDER: readonly MemberKind[] = [
  'member-join',
  'member-update',
  'member-leave',
  'member-failed',
  'member-reap',
]

/**
 * Events are sent `first` milliseconds after the first one, or `last` milliseconds after the last
 * one.
 */
export interface CoalescePeriods {
  first: number
  last: number
}

interface HeldMember {
  known: DeliveredState
  now: DeliveredState
  hasUpdate: boolean
  /** The event with which it went last. */
  departure: number
  first: RpcMember
  last: RpcMember
}

export class AgentCoalescer {
  readonly #periods: CoalescePeriods
  readonly #schedule: (ms: number, call: () => void) => () => void
  readonly #emit: (kind: MemberKind, members: RpcMember[]) => void
  readonly #known = new Map<string, DeliveredState>()
  readonly #held = new Map<string, HeldMember>()
  #endPeriod: (() => void) | undefined
  #endQuiet: (() => void) | undefined

  constructor(
    periods: CoalescePeriods,
    schedule: (ms: number, call: () => void) => () => void,
    emit: (kind: MemberKind, members: RpcMember[]) => void,
  ) {
    this.#periods = periods
    this.#schedule = schedule
    this.#emit = emit
  }

  hold(kind: MemberKind, members: readonly RpcMember[]): void {
    const event = MEMBER_EVENTS[kind]
    for (const member of members) {
      const known = this.#known.get(member.name) ?? 'nothing'
      const held: HeldMember = this.#held.get(member.name) ?? {
        known,
        now: known,
        hasUpdate: false,
        departure: EVENT.memberFailed,
        first: member,
        last: member,
      }
      this.#held.set(member.name, held)
      held.now = stateAfter(held.now, event)
      held.last = member
      if (event === EVENT.memberUpdate) held.hasUpdate = true
      if (event === EVENT.memberLeave || event === EVENT.memberFailed) held.departure = event
    }
    this.#endPeriod ??= this.#schedule(this.#periods.first, () => this.flush())
    this.#endQuiet?.()
    this.#endQuiet = this.#schedule(this.#periods.last, () => this.flush())
  }

  /** Sends the events that are held back. */
  flush(): void {
    this.#endPeriod?.()
    this.#endQuiet?.()
    this.#endPeriod = undefined
    this.#endQuiet = undefined
    const emitted: { event: number; member: RpcMember }[] = []
    for (const [name, held] of this.#held) {
      const events = eventsOf(held)
      for (const [i, event] of events.entries()) {
        const status = i < events.length - 1 ? stateAfter('nothing', event) : held.last.status
        emitted.push({ event, member: { ...held.last, status } })
      }
      if (held.now === 'nothing') this.#known.delete(name)
      else this.#known.set(name, held.now)
    }
    this.#held.clear()
    for (const kind of FLUSH_ORDER) {
      const members = emitted.filter(({ event }) => event === MEMBER_EVENTS[kind]).map(({ member }) => member)
      if (members.length > 0) this.#emit(kind, members)
    }
  }
}

function eventsOf({ known, now, hasUpdate, departure, first, last }: HeldMember): number[] {
  if (now !== known) return eventsBetween(known, now, departure)
  const isChanged = hasUpdate || !isSameAddress(first, last) || !isDeepStrictEqual(first.tags, last.tags)
  return now === 'alive' && isChanged ? [EVENT.memberUpdate] : []
}
