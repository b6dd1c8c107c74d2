/** The visible entries of all processes by key, and the changes that were not reported yet. */
import { type EntryTimes, MAX_TIME_US } from './protocol.ts'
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

export class EntryTable {
  size = 0
  /** A key with one entry, as in a registry of devices, has no group. */
  readonly #byKey = new Map<string, Entry | Group>()
  /** The places of the entries that sort later than their `since`. With right clocks, there are few. */
  readonly #orders = new Map<Entry, number>()
  readonly #isWatched: () => boolean
  #changes = new Map<string, Change>()
  #newestUs = 0
  #ownSinceUs = 0

  constructor(isWatched: () => boolean) {
    this.#isWatched = isWatched
  }

  /** It iterates over a copy, since an update moves its key to the end of the Map. */
  keys(): IterableIterator<string> {
    return this.#remaining([...this.#byKey.keys()])
  }

  count(key: string): number {
    const found = this.#byKey.get(key)
    return found instanceof Group ? found.size : Number(found !== undefined)
  }

  get(key: string): Entry[] {
    const found = this.#byKey.get(key)
    if (found instanceof Group) return [...found].sort(this.#oldestFirst)
    return found === undefined ? [] : [found]
  }

  /** For a new entry of this process, which sorts after all entries so far, whatever the clocks say. */
  nextTimes(): EntryTimes {
    const sinceUs = Math.min(MAX_TIME_US, Math.max(Date.now() * 1_000, this.#ownSinceUs + 1))
    this.#ownSinceUs = sinceUs
    return { sinceUs, orderUs: Math.min(MAX_TIME_US, Math.max(sinceUs, this.#newestUs + 1)) }
  }

  hasTimes(entry: Entry, { sinceUs, orderUs }: EntryTimes): boolean {
    return entry.since === sinceUs / 1_000 && this.#orderOf(entry) === orderUs / 1_000
  }

  add(owner: Pick<Entry, 'name' | 'process'>, key: string, value: unknown, times: EntryTimes): Entry {
    const found = this.#byKey.get(key)
    const { name, process } = owner
    const { sinceUs, orderUs } = times
    const entry = Object.freeze({ key: found?.key ?? key, value, name, process, since: sinceUs / 1_000 })
    if (orderUs !== sinceUs) this.#orders.set(entry, orderUs / 1_000)
    if (found instanceof Group) found.add(entry)
    else this.#byKey.set(key, found === undefined ? entry : new Group(found).add(entry))
    this.#newestUs = Math.max(this.#newestUs, orderUs)
    this.size += 1
    this.#changeOf(key)?.added.push(entry)
    return entry
  }

  remove(entry: Entry | undefined): void {
    if (entry === undefined) return
    const found = this.#byKey.get(entry.key)
    if (found instanceof Group && found.size > 1) found.delete(entry)
    else this.#byKey.delete(entry.key)
    this.#orders.delete(entry)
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
    this.#orders.clear()
    this.size = 0
  }

  *#remaining(keys: readonly string[]): IterableIterator<string> {
    for (const key of keys) if (this.#byKey.has(key)) yield key
  }

  #orderOf(entry: Entry): number {
    return this.#orders.get(entry) ?? entry.since
  }

  readonly #oldestFirst = (a: Entry, b: Entry): number =>
    this.#orderOf(a) - this.#orderOf(b) ||
    a.process - b.process ||
    Number(a.name > b.name) - Number(a.name < b.name)

  #changeOf(key: string): Change | undefined {
    if (!this.#isWatched()) return undefined
    const change = this.#changes.get(key) ?? { key, added: [], removed: [] }
    this.#changes.set(key, change)
    return change
  }
}
