/**
 * The members that a query expects responses from. Queries to all members share one set of names,
 * and each stores only the names that it no longer awaits. So 100 queries to 10,000 members do not
 * decode and hold a million names.
 */
import { textOf } from '../../util/bytes.ts'
import type { MemberView } from '../member-view.ts'

export class AwaitedNames {
  readonly #all: ReadonlySet<string>
  readonly #done = new Set<string>()

  constructor(all: ReadonlySet<string> = new Set()) {
    this.#all = all
  }

  get size(): number {
    return this.#all.size - this.#done.size
  }

  has(name: string): boolean {
    return this.#all.has(name) && !this.#done.has(name)
  }

  /** Returns whether the name was awaited. */
  delete(name: string): boolean {
    if (!this.has(name)) return false
    this.#done.add(name)
    return true
  }

  *[Symbol.iterator](): Iterator<string> {
    for (const name of this.#all) if (!this.#done.has(name)) yield name
  }
}

/** The names of all live members, cached until a member changes. */
export class LiveNames {
  readonly #members: MemberView
  #names: ReadonlySet<string> | undefined
  #changes = 0

  constructor(members: MemberView) {
    this.#members = members
  }

  get all(): ReadonlySet<string> {
    const { changes } = this.#members
    if (this.#names !== undefined && this.#changes === changes) return this.#names
    const names = new Set<string>()
    this.#members.eachLive(({ name }) => names.add(textOf(name)))
    this.#names = names
    this.#changes = changes
    return names
  }

  /** Frees the names when no query needs them. */
  release(): void {
    this.#names = undefined
  }
}
