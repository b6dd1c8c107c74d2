/**
 * A client's copy of the agent's member list. It is updated by the agent's events, and by diffing
 * against complete lists. Redundant events are dropped: an agent reports changes up to three
 * seconds late, when a list may already have shown them.
 */

import type { RpcMember } from '../agent/rpc/records.ts'
import { type DeliveredState, eventsBetween } from '../mail/event-folding.ts'
import { EVENT, MEMBER_EVENT_TYPES, type MemberEventType } from '../mail/event-records.ts'
import type { MemberStatus } from '../mail/member.ts'
import type { MemberEvent } from './event-types.ts'
import { type Member, memberOf } from './member.ts'

/** The status of a member right after an event. */
const STATUS_AFTER: Readonly<Record<string, MemberStatus>> = {
  'member-join': 'alive',
  'member-leave': 'left',
  'member-failed': 'failed',
}

interface MemberChange {
  type: MemberEventType
  member: Member
  previous: Member | undefined
}

export class MemberList {
  #members = new Map<string, Member>()
  #sorted: readonly Member[] | undefined

  get size(): number {
    return this.#members.size
  }

  get(name: string): Member | undefined {
    return this.#members.get(name)
  }

  /** All members, sorted by name. The list stays the same until one of them changes. */
  all(): readonly Member[] {
    this.#sorted ??= Object.freeze([...this.#members.values()].sort((a, b) => (a.name < b.name ? -1 : 1)))
    return this.#sorted
  }

  /**
   * Returns what has changed against the known members, as events. `missing`: whether known members
   * that are not in the list stay as they are.
   */
  replace(records: readonly RpcMember[], missing: 'go' | 'stay' = 'go'): MemberEvent[] {
    const now = new Map<string, Member>()
    for (const record of records) {
      const member = memberOf(record)
      if (member !== undefined) now.set(member.name, member)
    }
    const names = new Set([...(missing === 'go' ? this.#members.keys() : []), ...now.keys()])
    return this.#change([...names].map((name) => [name, now.get(name)]))
  }

  /** Applies an event from the agent. Returns the changes that were new. */
  apply(type: MemberEventType, records: readonly RpcMember[]): MemberEvent[] {
    return this.#change(
      records.map((record) => {
        const status = STATUS_AFTER[type] ?? record.status
        return [record.name, type === 'member-reap' ? undefined : memberOf({ ...record, status })]
      }),
    )
  }

  #change(changes: readonly (readonly [name: string, now: Member | undefined])[]): MemberEvent[] {
    const found: MemberChange[][] = []
    for (const [name, now] of changes) {
      const before = this.#members.get(name)
      const last = now ?? (before === undefined ? undefined : asGone(before))
      if (last === undefined || isAlike(before, now)) continue
      const steps = stepsBetween(before, last, stateOf(now))
      this.#sorted = undefined
      if (now === undefined) this.#members.delete(name)
      else this.#members.set(name, now)
      for (const [i, step] of steps.entries()) {
        found[i] ??= []
        found[i].push(step)
      }
    }
    return found.flatMap(eventsOf)
  }
}

/**
 * The events that lead from one state of a member to another. There are two if it joined and left,
 * or left and was reaped.
 */
function stepsBetween(before: Member | undefined, last: Member, state: DeliveredState): MemberChange[] {
  const known = stateOf(before)
  if (known === state) {
    const isSame = state !== 'alive' || isAlike(before, { ...last, status: before?.status ?? last.status })
    return isSame ? [] : [{ type: 'member-update', member: last, previous: before }]
  }
  const types = eventsBetween(known, state, EVENT.memberFailed).map((event) => MEMBER_EVENT_TYPES[event])
  return types.map((type, i) => {
    const isLast = i === types.length - 1
    const member = isLast ? last : { ...last, status: STATUS_AFTER[type] ?? last.status }
    return { type, member, previous: before }
  })
}

/** A live member that is reaped counts as failed, since the agent has not reported how it went. */
function asGone(member: Member): Member {
  return member.status === 'left' ? member : { ...member, status: 'failed' }
}

function stateOf(member: Member | undefined): DeliveredState {
  if (member === undefined) return 'nothing'
  return member.status === 'leaving' ? 'alive' : member.status
}

function isAlike(one: Member | undefined, other: Member | undefined): boolean {
  if (one === undefined || other === undefined) return false
  const names = Object.keys(one.tags)
  return (
    one.status === other.status &&
    one.address === other.address &&
    one.port === other.port &&
    one.protocol.current === other.protocol.current &&
    one.delegate.current === other.delegate.current &&
    names.length === Object.keys(other.tags).length &&
    names.every((name) => one.tags[name] === other.tags[name])
  )
}

/** One event for all changes of one type. */
function eventsOf(changes: readonly MemberChange[]): MemberEvent[] {
  return [...new Set(changes.map(({ type }) => type))].map((type) => {
    const same = changes.filter((change) => change.type === type)
    const members = same.map(({ member }) => Object.freeze(member))
    if (type !== 'member-update') return { type, members }
    return { type, members, previous: same.flatMap(({ previous }) => previous ?? []) }
  })
}
