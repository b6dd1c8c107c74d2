/**
 * Reports a member that has a new address as Serf's handlers and clients expect it: as a failure at
 * the old address, and a join at the new one. The library emits an update, for which few of them
 * listen, and coalescing can hide the move in any other event.
 */
import { isDeepStrictEqual } from 'node:util'
import { formatIp } from '../wire/address.ts'
import type { MemberKind } from './event-filters.ts'
import type { RpcMember } from './rpc/records.ts'

export interface AgentMemberEvent {
  kind: MemberKind
  members: RpcMember[]
}

export class MemberMoves {
  /** The live members as they were last reported, by name. */
  readonly #reported: Map<string, RpcMember>

  constructor(members: readonly RpcMember[]) {
    this.#reported = new Map(members.filter(isLive).map((member) => [member.name, member]))
  }

  /** The events to report in place of this one. */
  expand(kind: MemberKind, members: readonly RpcMember[]): AgentMemberEvent[] {
    const failed: RpcMember[] = []
    const joined: RpcMember[] = []
    const remaining: RpcMember[] = []
    for (const member of members) {
      const before = this.#reported.get(member.name)
      const hasMoved = kind !== 'member-join' && before !== undefined && !isSameAddress(before, member)
      if (hasMoved) {
        failed.push({ ...before, status: 'failed' })
        joined.push({ ...member, status: 'alive' })
      }
      const isOnlyMove = hasMoved && kind === 'member-update' && isDeepStrictEqual(before.tags, member.tags)
      if (!isOnlyMove) remaining.push(member)
      if (kind === 'member-join' || kind === 'member-update') this.#reported.set(member.name, member)
      else this.#reported.delete(member.name)
    }
    const events: AgentMemberEvent[] = [
      { kind: 'member-failed', members: failed },
      { kind: 'member-join', members: joined },
      { kind, members: remaining },
    ]
    return events.filter((event) => event.members.length > 0)
  }
}

export function isSameAddress(one: RpcMember, other: RpcMember): boolean {
  return one.port === other.port && formatIp(one.addr) === formatIp(other.addr)
}

function isLive({ status }: RpcMember): boolean {
  return status === 'alive' || status === 'leaving'
}
