/**
 * Member events queued for a slow iterator. Those of one member are folded to at most two, which
 * lead from the state that the reader last saw to the current one.
 */
import { deliveredStateOf, STATUS_AFTER } from '../../mail/event-folding.ts'
import { MEMBER_EVENT_TYPES, MEMBER_EVENTS, STATUS } from '../../mail/event-records.ts'
import { type Member, STATUSES } from '../../mail/member.ts'
import { WaitingMembers } from '../../mail/waiting-members.ts'
import type { MemberEvent } from '../event-types.ts'
import { type DeliveredRecord, memberIn, sorted } from '../members/delivered-members.ts'
import type { MemberBefore } from '../members/member.ts'

interface FoldedChange {
  /** The member as the reader knows it before the event. */
  before: Member | undefined
  member: Member
  /** The values before an update. */
  previous: MemberBefore | undefined
}

export class ReaderFolding {
  readonly #members = new WaitingMembers<string, FoldedChange>('last event')

  /** Position of the oldest event; `Infinity` if there is none. */
  get oldest(): number {
    return this.#members.oldest?.order ?? Number.POSITIVE_INFINITY
  }

  /** `before`: the members of the event as they were known before it. `order`: its position. */
  add(event: MemberEvent, before: readonly DeliveredRecord[], order: number): void {
    for (const [i, member] of event.members.entries()) {
      // What the reader knows counts before the first event alone, and costs time to decode.
      const known = this.#members.has(member.name) ? undefined : memberIn(before[i])
      // The row may have belonged to another member.
      const isSame = known?.name === member.name
      const change = { before: isSame ? known : undefined, member, previous: event.previous?.[i] }
      const state = isSame ? deliveredStateOf(STATUS[known.status]) : 'nothing'
      this.#members.add(member.name, MEMBER_EVENTS[event.type], change, state, order)
    }
  }

  /** The oldest event. */
  take(): MemberEvent | undefined {
    const taken = this.#members.take()
    if (taken === undefined) return undefined
    const { event, waiting } = taken
    const { first, newest } = waiting
    const type = MEMBER_EVENT_TYPES[event]
    if (waiting.events.length > 0) {
      const status = STATUSES[STATUS_AFTER[event] ?? STATUS.none] ?? newest.member.status
      const member = Object.freeze({ ...newest.member, status })
      waiting.first = { ...first, before: member }
      return { type, members: [member] }
    }
    const members = [newest.member]
    // Values before an update are known if it is the only event.
    const previous = first === newest ? newest.previous : undefined
    return type === 'member-update' ? { type, members, previous: [previous] } : { type, members }
  }

  /** The members with queued events, as the reader last saw them, by name. */
  known(): Map<string, Member | undefined> {
    return new Map([...this.#members].map(([name, { first }]) => [name, first.before]))
  }

  clear(): void {
    this.#members.clear()
  }
}

/** The list with the members of `known` as they are there; undefined removes a member. */
export function overlaid(
  members: readonly Member[],
  known: ReadonlyMap<string, Member | undefined>,
): readonly Member[] {
  if (known.size === 0) return members
  const list = members.filter(({ name }) => !known.has(name))
  for (const [name, member] of known) if (member?.name === name) list.push(member)
  return Object.freeze(sorted(list))
}
