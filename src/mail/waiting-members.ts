/**
 * Queued member events, folded by member. Dispatch uses them for a slow application and for
 * coalescing, and iterators for a slow reader. The rules are in `event-folding.ts`.
 */
import { type DeliveredState, foldEvents, stateAfter } from './event-folding.ts'
import { EVENT } from './event-records.ts'

/**
 * Coalesces the queued events of a member to its net change. A member that left and returned
 * unchanged, or that joined and left, produces no event.
 */
export function coalesceEvents<Item>(
  { known, events, hasUpdate, first, newest }: WaitingMember<Item>,
  isChanged: (first: Item, newest: Item) => boolean,
): readonly number[] {
  if (events.reduce(stateAfter, known) !== known) return events
  return known === 'alive' && (hasUpdate || isChanged(first, newest)) ? [EVENT.memberUpdate] : []
}

/** A member with queued events. `Item` is what is stored of an event: its record, or an object. */
export interface WaitingMember<Item> {
  /** The state that the application last saw. */
  known: DeliveredState
  /** The folded events that lead from `known` to the current state. */
  events: readonly number[]
  /** Whether any of the original events was an update. */
  hasUpdate: boolean
  first: Item
  newest: Item
  /** The position of its last event among all queued events. */
  order: number
}

/** Queued member events, folded. `Key` identifies a member. */
export class WaitingMembers<Key, Item> {
  readonly #sortedBy: 'first event' | 'last event'
  readonly #members = new Map<Key, WaitingMember<Item>>()
  /** A map iterator just past the oldest member. A new one would rescan all deleted entries. */
  #behindOldest = this.#members.entries()
  #oldest: [Key, WaitingMember<Item>] | undefined

  constructor(sortedBy: 'first event' | 'last event') {
    this.#sortedBy = sortedBy
  }

  get size(): number {
    return this.#members.size
  }

  has(key: Key): boolean {
    return this.#members.has(key)
  }

  /** Adds an event. `known` is the state before it. Returns how many events were folded away. */
  add(key: Key, event: number, item: Item, known: DeliveredState, order = 0): number {
    const before = this.#members.get(key)
    const waiting = before ?? { known, events: [], hasUpdate: false, first: item, newest: item, order }
    const events = foldEvents(waiting.known, [...waiting.events, event])
    const folded = waiting.events.length + 1 - events.length
    waiting.events = events
    waiting.hasUpdate ||= event === EVENT.memberUpdate
    waiting.newest = item
    waiting.order = order
    // The application never saw a member that joined and was reaped in between.
    if (events.length === 0 || this.#sortedBy === 'last event') this.#delete(key)
    if (events.length > 0) this.#members.set(key, waiting)
    return folded
  }

  /** Records a change that emits no event. */
  change(key: Key, item: Item): void {
    const waiting = this.#members.get(key)
    if (waiting !== undefined) waiting.newest = item
  }

  /** The first member. */
  get oldest(): WaitingMember<Item> | undefined {
    return this.#findOldest()?.[1]
  }

  /** Takes the first event of the first member. A second event stays queued. */
  take(): { event: number; waiting: WaitingMember<Item> } | undefined {
    const oldest = this.#findOldest()
    if (oldest === undefined) return undefined
    const [key, waiting] = oldest
    const [event, ...later] = waiting.events
    waiting.known = stateAfter(waiting.known, event)
    waiting.events = later
    if (later.length === 0) this.#delete(key)
    return { event, waiting }
  }

  takeAll(): WaitingMember<Item>[] {
    const all = [...this.#members.values()]
    this.clear()
    return all
  }

  clear(): void {
    this.#members.clear()
    this.#oldest = undefined
  }

  [Symbol.iterator](): Iterator<[Key, WaitingMember<Item>]> {
    return this.#members.entries()
  }

  #findOldest(): [Key, WaitingMember<Item>] | undefined {
    if (this.#oldest !== undefined) return this.#oldest
    let next = this.#behindOldest.next()
    if (next.done) {
      // An exhausted iterator ignores entries that are added later.
      this.#behindOldest = this.#members.entries()
      next = this.#behindOldest.next()
    }
    this.#oldest = next.done ? undefined : next.value
    return this.#oldest
  }

  #delete(key: Key): void {
    this.#members.delete(key)
    if (this.#oldest?.[0] === key) this.#oldest = undefined
  }
}
