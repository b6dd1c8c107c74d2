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
  readonly takesRequests: boolean
}

/** A message reads a list, so that its handlers can change the subscriptions. */
class Group {
  readonly entries = new Set<Entry>()
  /** Made when a message needs it, so that a change does not copy all entries. */
  #list: readonly Entry[] | undefined

  get list(): readonly Entry[] | undefined {
    if (this.entries.size > 0) this.#list ??= [...this.entries]
    return this.#list
  }

  set(entry: Entry, isMember: boolean): void {
    if (isMember) this.entries.add(entry)
    else this.entries.delete(entry)
    this.#list = undefined
  }
}

class Filters {
  readonly subjects = new Map<string, Group>()
  readonly prefixes = new Map<string, Group>()
  /** How many prefixes have each length. */
  readonly prefixLengths = new Map<number, number>()

  set(entry: Entry, isMember: boolean): void {
    const { subject, prefix } = entry
    const [groups, key = ''] = subject === undefined ? [this.prefixes, prefix] : [this.subjects, subject]
    const group = groups.get(key) ?? new Group()
    group.set(entry, isMember)
    if (group.entries.size > 0) groups.set(key, group)
    else groups.delete(key)
    if (subject !== undefined) return
    const count = (this.prefixLengths.get(key.length) ?? 0) + (isMember ? 1 : -1)
    if (count > 0) this.prefixLengths.set(key.length, count)
    else this.prefixLengths.delete(key.length)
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

  /** The oldest subscription that takes requests. */
  get forRequest(): readonly Entry[] | undefined {
    if (this.#responder !== undefined || this.#responders === 0) return this.#responder
    for (const entry of this.#unfiltered.entries) {
      if (!entry.takesRequests) continue
      this.#responder = [entry]
      break
    }
    return this.#responder
  }

  /** Oldest first. Undefined if nobody wants the message. */
  forMessage(subject: string | undefined): readonly Entry[] | undefined {
    const filters = this.#filters
    if (subject === undefined || filters === undefined) return this.#unfiltered.list
    let found = merged(this.#unfiltered.list, filters.subjects.get(subject)?.list)
    if (filters.prefixes.size === 0) return found
    for (const length of filters.prefixLengths.keys())
      if (length <= subject.length)
        found = merged(found, filters.prefixes.get(subject.slice(0, length))?.list)
    return found
  }

  set(entry: Entry, isMember: boolean): void {
    const change = isMember ? 1 : -1
    this.size += change
    if (entry.takesRequests) this.#responders += change
    if (entry === this.#responder?.[0]) this.#responder = undefined
    if (entry.subject === undefined && entry.prefix === undefined)
      return this.#unfiltered.set(entry, isMember)
    this.#filters ??= new Filters()
    this.#filters.set(entry, isMember)
  }

  *[Symbol.iterator](): Iterator<Entry> {
    yield* this.#unfiltered.entries
    for (const groups of [this.#filters?.subjects, this.#filters?.prefixes])
      for (const { entries } of groups?.values() ?? []) yield* entries
  }
}

function merged(one?: readonly Entry[], other?: readonly Entry[]): readonly Entry[] | undefined {
  if (one === undefined || other === undefined) return one ?? other
  return [...one, ...other].sort((a, b) => a.order - b.order)
}
