/**
 * What this process has of a key. While a key has a slot, it opens nowhere else.
 *
 *     none --> live --> tombstone | kept --> sending --> none
 *
 * A closed key becomes live again for a call, a move or an alarm, and a refused batch leads back from
 * `sending`. A hand-over creates a closed slot. A copy that loses a conflict goes to `none` from anywhere.
 */
import { emptyHistory, type History } from './history.ts'
import { hashOf } from './view.ts'

/** The key has closed without a state. It shows that an older copy is stale. */
export interface Tombstone {
  readonly name: 'tombstone'
}

/** A result of `keep` that cannot be encoded. It stays in this process. */
export interface Unsendable {
  readonly value: unknown
  readonly problem: string
}

export interface Kept {
  readonly name: 'kept'
  /** As `values/kept-state.ts` encodes it. */
  readonly state: string | Unsendable
  /**
   * Whether it opens without a call, since its last `close` was for a move and may have saved nothing.
   * `failed`: that `open` has failed, and only a call or a retry of the table tries again.
   */
  readonly reopens: 'no' | 'yes' | 'failed'
}

export type Closed = Tombstone | Kept

export type SlotState<Live> =
  | { readonly name: 'none' }
  | { readonly name: 'live'; readonly activation: Live }
  | Closed
  | { readonly name: 'sending'; readonly content: Closed }

type Name = SlotState<unknown>['name']

export const NONE = { name: 'none' } as const
export const TOMBSTONE: Tombstone = { name: 'tombstone' }

export const SLOT_SUCCESSORS: Readonly<Record<Name, readonly Name[]>> = {
  none: ['live', 'tombstone', 'kept'],
  live: ['tombstone', 'kept', 'none'],
  tombstone: ['live', 'sending', 'none'],
  kept: ['live', 'kept', 'sending', 'none'],
  sending: ['tombstone', 'kept', 'none'],
}

/** Why a state cannot be sent. */
export function unsendableOf(content: Closed | undefined): string | undefined {
  return content?.name === 'kept' && typeof content.state !== 'string' ? content.state.problem : undefined
}

/** One character beyond Latin-1 makes V8 use two bytes for each character of a string. */
export function keptBytesOf(content: Closed | undefined): number {
  if (content?.name !== 'kept' || typeof content.state !== 'string') return 0
  return content.state.length * (/[\u0100-\uffff]/.test(content.state) ? 2 : 1)
}

export class Slot<Live> {
  readonly key: string
  readonly hash: number
  readonly history: History
  /** In the current view. */
  owner: string | undefined
  /** From a pause of this process until the owner has found that this copy is not stale. */
  isFenced = false
  /** The time of its alarm, and its position in the heap of `Alarms`. Only that class writes them. */
  alarm: number | undefined
  heapIndex = -1
  /** What its state counts toward the budget while its object serves. */
  openBytes = 0
  /** Whether the table has queued a step for it. */
  isQueued = false
  list: SlotList<Live> | undefined
  listedAt = 0
  older: Slot<Live> | undefined
  newer: Slot<Live> | undefined
  #state: SlotState<Live> = NONE

  constructor(key: string, history = emptyHistory()) {
    this.key = key
    this.hash = hashOf(key)
    this.history = history
  }

  get state(): SlotState<Live> {
    return this.#state
  }

  get activation(): Live | undefined {
    return this.#state.name === 'live' ? this.#state.activation : undefined
  }

  /** What a closed key has left, also while that is being sent. */
  get content(): Closed | undefined {
    const state = this.#state
    if (state.name === 'sending') return state.content
    return state.name === 'tombstone' || state.name === 'kept' ? state : undefined
  }

  transition(next: SlotState<Live>): void {
    if (!SLOT_SUCCESSORS[this.#state.name].includes(next.name))
      throw new Error(`a slot cannot go from ${this.#state.name} to ${next.name}`)
    this.#state = next
  }
}

/** A linked list, so that a call moves its slot to the end without a search or an allocation. */
export class SlotList<Live> {
  size = 0
  oldest: Slot<Live> | undefined
  #newest: Slot<Live> | undefined

  /** Takes the slot out of its former list. */
  append(slot: Slot<Live>, now: number): void {
    slot.list?.remove(slot)
    slot.list = this
    slot.listedAt = now
    slot.older = this.#newest
    if (this.#newest === undefined) this.oldest = slot
    else this.#newest.newer = slot
    this.#newest = slot
    this.size += 1
  }

  remove(slot: Slot<Live>): void {
    const { older, newer } = slot
    if (older === undefined) this.oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    slot.list = slot.older = slot.newer = undefined
    this.size -= 1
  }

  /** Those that were appended at this time or before. */
  until(time: number): Slot<Live>[] {
    const slots: Slot<Live>[] = []
    for (let slot = this.oldest; slot !== undefined && slot.listedAt <= time; slot = slot.newer)
      slots.push(slot)
    return slots
  }
}
