/** The visible entries of all processes by key, and the changes that were not reported yet. */
import { MAX_TIME_US } from './protocol.ts'
import type { PresenceEntry as Entry } from './types.ts'

interface Change {
  readonly key: string
  readonly added: Entry[]
  readonly removed: Entry[]
}

/** The entries of a key share one string for it. */
class Group extends Set<Entry> {
  readonly key: string

  constructor(first: Entry) {
    super()
    this.key = first.key
    this.add(first)
  }
}

export class Entries {
  size = 0
  /** A key with one entry, as in a registry of devices, has no group. */
  readonly #byKey = new Map<string, Entry | Group>()
  readonly #isWatched: () => boolean
  #changes = new Map<string, Change>()
  #newestUs = 0

  constructor(isWatched: () => boolean) {
    this.#isWatched = isWatched
  }

  keys(): IterableIterator<string> {
    return this.#byKey.keys()
  }

  count(key: string): number {
    const found = this.#byKey.get(key)
    return found instanceof Group ? found.size : Number(found !== undefined)
  }

  get(key: string): Entry[] {
    const found = this.#byKey.get(key)
    if (found instanceof Group) return [...found].sort(oldestFirst)
    return found === undefined ? [] : [found]
  }

  /** A time after those of all entries so far, whatever the clock says. */
  nextTimeUs(): number {
    return Math.min(MAX_TIME_US, Math.max(Date.now() * 1_000, this.#newestUs + 1))
  }

  add(owner: Pick<Entry, 'name' | 'process'>, key: string, value: unknown, timeUs: number): Entry {
    const found = this.#byKey.get(key)
    const { name, process } = owner
    const entry = Object.freeze({ key: found?.key ?? key, value, name, process, since: timeUs / 1_000 })
    if (found instanceof Group) found.add(entry)
    else this.#byKey.set(key, found === undefined ? entry : new Group(found).add(entry))
    this.#newestUs = Math.max(this.#newestUs, timeUs)
    this.size += 1
    this.#changeOf(key)?.added.push(entry)
    return entry
  }

  remove(entry: Entry | undefined): void {
    if (entry === undefined) return
    const found = this.#byKey.get(entry.key)
    if (found instanceof Group && found.size > 1) found.delete(entry)
    else this.#byKey.delete(entry.key)
    this.size -= 1
    this.#changeOf(entry.key)?.removed.push(entry)
  }

  takeChanges(): Iterable<Change> {
    const changes = this.#changes
    if (changes.size === 0) return []
    this.#changes = new Map()
    return changes.values()
  }

  clear(): void {
    this.#byKey.clear()
    this.size = 0
  }

  #changeOf(key: string): Change | undefined {
    if (!this.#isWatched()) return undefined
    const change = this.#changes.get(key) ?? { key, added: [], removed: [] }
    this.#changes.set(key, change)
    return change
  }
}

function oldestFirst(a: Entry, b: Entry): number {
  return a.since - b.since || a.process - b.process || Number(a.name > b.name) - Number(a.name < b.name)
}
