/** The subscriptions of one topic, indexed so that a message finds its own without a search. */
import type { Subscriber } from './call.ts'

/** Which messages a subscription gets. With neither, it gets all. */
export interface Selection {
  readonly subject: string | undefined
  readonly prefix: string | undefined
}

export interface Entry extends Subscriber, Selection {
  /** Higher for each later subscription. */
  readonly order: number
}

const isUnfiltered = ({ subject, prefix }: Entry): boolean => subject === undefined && prefix === undefined
const isResponder = (entry: Entry): boolean => isUnfiltered(entry) && typeof entry.handler === 'function'

/** A set of subscriptions. Delivery reads a snapshot, so that handlers can subscribe and unsubscribe. */
class Group {
  readonly entries = new Set<Entry>()
  /** Made when a message needs it, so that a change does not copy all entries. */
  #list: readonly Entry[] | undefined

  get list(): readonly Entry[] | undefined {
    if (this.#list === undefined && this.entries.size > 0) this.#list = [...this.entries]
    return this.#list
  }

  set(entry: Entry, isMember: boolean): void {
    if (isMember) this.entries.add(entry)
    else this.entries.delete(entry)
    this.#list = undefined
  }
}

/**
 * Subscriptions by subject or prefix. A single subscription is stored without a `Group`, since with
 * many names each extra object is a cache miss.
 */
class Index {
  readonly #byName = new Map<string, Entry | Group>()

  get isEmpty(): boolean {
    return this.#byName.size === 0
  }

  get(name: string): readonly Entry[] | undefined {
    const found = this.#byName.get(name)
    return found instanceof Group ? found.list : found && [found]
  }

  set(name: string, entry: Entry, isMember: boolean): void {
    const found = this.#byName.get(name)
    if (found === undefined) return void this.#byName.set(name, entry)
    const group = found instanceof Group ? found : new Group()
    if (!(found instanceof Group)) group.set(found, true)
    group.set(entry, isMember)
    if (group.entries.size > 0) this.#byName.set(name, group)
    else this.#byName.delete(name)
  }

  *[Symbol.iterator](): Iterator<Entry> {
    for (const name of this.#byName.keys()) yield* this.get(name) ?? []
  }
}

class Filters {
  readonly subjects = new Index()
  readonly prefixes = new Index()
  /** How many prefixes have each length. */
  readonly prefixLengths = new Map<number, number>()

  set(entry: Entry, isMember: boolean): void {
    const { subject, prefix = '' } = entry
    if (subject !== undefined) return this.subjects.set(subject, entry, isMember)
    this.prefixes.set(prefix, entry, isMember)
    const count = (this.prefixLengths.get(prefix.length) ?? 0) + (isMember ? 1 : -1)
    if (count > 0) this.prefixLengths.set(prefix.length, count)
    else this.prefixLengths.delete(prefix.length)
  }
}

export class TopicSubscribers {
  size = 0
  readonly #unfiltered = new Group()
  #filters: Filters | undefined
  #responders = 0
  #responder: readonly Entry[] | undefined

  get takesRequests(): boolean {
    return this.#responders > 0
  }

  get hasSeveralResponders(): boolean {
    return this.#responders > 1
  }

  /** The oldest subscription that takes requests. */
  get forRequest(): readonly Entry[] | undefined {
    if (this.#responder !== undefined || this.#responders === 0) return this.#responder
    for (const entry of this.#unfiltered.entries) {
      if (!isResponder(entry)) continue
      this.#responder = [entry]
      break
    }
    return this.#responder
  }

  /** Oldest first. Undefined if nobody wants the message. */
  forMessage(subject: string | undefined): readonly Entry[] | undefined {
    const filters = this.#filters
    if (subject === undefined || filters === undefined) return this.#unfiltered.list
    let found = merged(this.#unfiltered.list, filters.subjects.get(subject))
    if (filters.prefixes.isEmpty) return found
    for (const length of filters.prefixLengths.keys())
      if (length <= subject.length) found = merged(found, filters.prefixes.get(subject.slice(0, length)))
    return found
  }

  set(entry: Entry, isMember: boolean): void {
    const change = isMember ? 1 : -1
    this.size += change
    if (isResponder(entry)) this.#responders += change
    if (entry === this.#responder?.[0]) this.#responder = undefined
    if (isUnfiltered(entry)) return this.#unfiltered.set(entry, isMember)
    this.#filters ??= new Filters()
    this.#filters.set(entry, isMember)
  }

  *[Symbol.iterator](): Iterator<Entry> {
    yield* this.#unfiltered.entries
    yield* this.#filters?.subjects ?? []
    yield* this.#filters?.prefixes ?? []
  }
}

function merged(one?: readonly Entry[], other?: readonly Entry[]): readonly Entry[] | undefined {
  if (one === undefined || other === undefined) return one ?? other
  return [...one, ...other].sort((a, b) => a.order - b.order)
}
