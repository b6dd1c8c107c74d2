/** Filters of members. */
import { type Member, STATUSES } from '../../actors/member.ts'
import { InvalidArgument } from '../../errors/errors.ts'
import { refuseUnknown } from '../../options/checks.ts'
import { hasTagValue } from '../../wire/tags.ts'
import type { MemberFilter } from '../event-types.ts'
import { isReady } from './member.ts'

const FILTER_KEYS = ['name', 'status', 'tags', 'ready']
/** Filters whose results are kept for one list. One more clears them all. */
const MAX_CACHED_FILTERS = 64

/** Filters lists of members, and keeps the results for as long as a list is in use. */
export class MemberSelection<One extends Pick<Member, 'name' | 'status' | 'tags'>> {
  /**
   * Results by the list that was filtered. A listener often uses the same filter at each event of a
   * batch, while the list stays the same.
   */
  readonly #results = new WeakMap<readonly One[], Map<string, readonly One[]>>()

  /**
   * The members that fit a filter. An empty filter returns the same list. Throws InvalidArgument
   * for a filter that no member can fit. `draining` is the name of a member that drains, although
   * its tags may not show it yet.
   */
  select(members: readonly One[], filter: MemberFilter, draining?: string): readonly One[] {
    refuseUnknown('members', filter, FILTER_KEYS)
    const { name, status, tags, ready } = filter
    const statuses = Object.values(STATUSES)
    if (status !== undefined && !statuses.includes(status))
      throw new InvalidArgument(`members: there is no status ${status}, only ${statuses.join(', ')}`)
    if (ready !== undefined && typeof ready !== 'boolean')
      throw new InvalidArgument('members: ready must be true or false')
    if ([name, status, tags, ready].every((one) => one === undefined)) return Object.freeze(members)
    const key = JSON.stringify([name, status, ready, draining, tags])
    const known = this.#results.get(members) ?? new Map<string, readonly One[]>()
    const before = known.get(key)
    if (before !== undefined) return before
    const wanted = Object.entries(tags ?? {})
    const isWanted = (member: One) =>
      (name === undefined || member.name === name) &&
      (status === undefined || member.status === status) &&
      (ready === undefined || (isReady(member) && member.name !== draining) === ready) &&
      wanted.every(([tag, value]) => hasTagValue(member.tags, tag, value))
    const found = Object.freeze(members.filter(isWanted))
    if (known.size >= MAX_CACHED_FILTERS) known.clear()
    this.#results.set(members, known.set(key, found))
    return found
  }
}
