/**
 * The processes of a share, and the member's tags that follow from theirs.
 *
 * Each process has its own tags, and the member has those of all processes that are ready.
 * Different values are joined with commas, in the order in which the processes attached. When all
 * processes drain, the member drains. An operator's overrides win over the tags of all processes,
 * but cannot make a member ready.
 */
import { DRAIN_TAG, reservedTagsOf, STARTING_TAG } from '../../src/options/reserved-tags.ts'

const SEPARATOR = ','

export type Tags = Readonly<Record<string, string>>

/** Tags that an operator has set for the whole member. Null hides a tag. */
export type Overrides = Readonly<Record<string, string | null>>

interface Process {
  tags: Tags
  hasLeft: boolean
}

export class ShareProcesses {
  readonly #processes = new Map<number, Process>()
  overrides: Overrides = {}

  add(id: number, tags: Tags): void {
    this.#processes.set(id, { tags, hasLeft: false })
  }

  remove(id: number): void {
    this.#processes.delete(id)
  }

  /** Sets the tags of a process. */
  setTags(id: number, tags: Tags): void {
    const found = this.#processes.get(id)
    if (found !== undefined) found.tags = tags
  }

  tagsOf(id: number): Tags {
    return this.#processes.get(id)?.tags ?? {}
  }

  leave(id: number): void {
    const found = this.#processes.get(id)
    if (found !== undefined) found.hasLeft = true
  }

  /** The processes that have not left, in the order in which they came. */
  get staying(): readonly number[] {
    return [...this.#processes].filter(([, { hasLeft }]) => !hasLeft).map(([id]) => id)
  }

  /**
   * A process's tags after a call of `setTags()`. Applications often copy the member's tags and
   * change one. For a tag that joins the values of several processes, the process keeps its own
   * value.
   */
  ownTags(id: number, given: Tags): Tags {
    const own = this.tagsOf(id)
    const all = this.tags()
    const meant: Record<string, string> = {}
    for (const [name, value] of Object.entries(given)) {
      const isTaken = value === all[name] && !this.staying.some((one) => this.tagsOf(one)[name] === value)
      if (!isTaken) meant[name] = value
      else if (Object.hasOwn(own, name)) meant[name] = own[name]
    }
    return meant
  }

  /** The overrides that remain when a process gets these tags. A new value ends an override. */
  overridesAfter(id: number, tags: Tags): Overrides {
    const before = this.tagsOf(id)
    const remains = ([name, value]: [string, string | null]) =>
      !Object.hasOwn(tags, name) || tags[name] === before[name] || tags[name] === value
    return Object.fromEntries(Object.entries(this.overrides).filter(remains))
  }

  /**
   * The tags of the member. `changed`: as if this process, which may be a new one, had these tags.
   */
  tags(changed?: { id: number; tags: Tags }): Record<string, string> {
    const staying = new Map(this.staying.map((id) => [id, this.tagsOf(id)]))
    if (changed !== undefined) staying.set(changed.id, changed.tags)
    const working = [...staying.values()].filter((tags) => tags[DRAIN_TAG] !== 'true')
    const ready = working.filter((tags) => tags[STARTING_TAG] !== 'true')
    const all = [ready, working].find((some) => some.length > 0) ?? [...staying.values()]
    const names = new Set(all.flatMap((tags) => Object.keys(tags)))
    const joined: Record<string, string> = {}
    for (const name of names) {
      const values = all.filter((tags) => Object.hasOwn(tags, name)).map((tags) => tags[name])
      joined[name] = [...new Set(values)].join(SEPARATOR)
    }
    const reserved = reservedTagsOf(joined)
    for (const [name, value] of Object.entries(this.overrides)) {
      if (reserved.includes(name)) continue
      if (value === null) delete joined[name]
      else joined[name] = value
    }
    return joined
  }
}
