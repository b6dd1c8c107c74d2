/** Decides when `owners-changed` is due. */
import type { Member } from '../../mail/member.ts'
import type { MemberFilter } from '../event-types.ts'

export class OwnerChanges {
  readonly #members: (filter: MemberFilter) => readonly Member[]
  /**
   * The sets that `owner()` has chosen from, and their members at the last update. Those are unknown
   * after a change without a listener.
   */
  readonly #scopes = new Map<string, { filter: MemberFilter; known?: readonly Member[] | undefined }>([
    ['ready', { filter: { ready: true } }],
  ])

  constructor(members: (filter: MemberFilter) => readonly Member[]) {
    this.#members = members
  }

  /** `owner()` was called with a filter that admits members that are not ready. */
  include(scope: 'alive' | 'all'): void {
    if (this.#scopes.has(scope)) return
    const filter: MemberFilter = scope === 'alive' ? { status: 'alive' } : {}
    this.#scopes.set(scope, { filter, known: this.#members(filter) })
  }

  /** Members have changed while there was no listener. */
  forget(): void {
    for (const scope of this.#scopes.values()) scope.known = undefined
  }

  /** Whether the candidates may differ from those of the last update. */
  update(): boolean {
    let hasChanged = false
    for (const scope of this.#scopes.values()) {
      const members = this.#members(scope.filter)
      hasChanged ||= scope.known === undefined || !areAlike(members, scope.known)
      scope.known = members
    }
    return hasChanged
  }
}

function areAlike(members: readonly Member[], known: readonly Member[]): boolean {
  if (members === known) return true
  return (
    members.length === known.length && members.every((one, i) => one === known[i] || isAlike(one, known[i]))
  )
}

/** Filters choose by status and tags, and applications connect to the address of an owner. */
function isAlike(one: Member, other: Member): boolean {
  const names = Object.keys(one.tags)
  return (
    one.name === other.name &&
    one.status === other.status &&
    one.address === other.address &&
    one.port === other.port &&
    names.length === Object.keys(other.tags).length &&
    names.every((name) => one.tags[name] === other.tags[name])
  )
}
