/**
 * A map from sequential IDs to short-lived values. A `Map` is a poor fit for that: V8 chains each
 * of its outgrown tables to the next, so once one is in the old generation, all later values
 * survive until a full garbage collection.
 */

const ID_RANGE = 2 ** 30
/** From here the IDs wrap at the third, so that a fault there shows at once and not after hours. */
export const ID_BEFORE_FIRST = ID_RANGE - 3

const MIN_BUCKETS = 8
const MAX_IDLE_BUCKETS = 4_096

interface Entry<Value> {
  readonly id: number
  readonly value: Value
  next: Entry<Value> | undefined
}

export class IdMap<Value> {
  size = 0
  /** Its length is a power of two. */
  #buckets: (Entry<Value> | undefined)[] = newBuckets(MIN_BUCKETS)

  get(id: number): Value | undefined {
    let entry = this.#buckets[id & (this.#buckets.length - 1)]
    while (entry !== undefined && entry.id !== id) entry = entry.next
    return entry?.value
  }

  set(id: number, value: Value): void {
    this.delete(id)
    if (++this.size > this.#buckets.length) {
      const entries = this.#entries()
      this.#buckets = newBuckets(2 * this.#buckets.length)
      for (const entry of entries) this.#insert(entry)
    }
    this.#insert({ id, value, next: undefined })
  }

  delete(id: number): void {
    const index = id & (this.#buckets.length - 1)
    let previous: Entry<Value> | undefined
    for (let entry = this.#buckets[index]; entry !== undefined; previous = entry, entry = entry.next) {
      if (entry.id !== id) continue
      if (previous === undefined) this.#buckets[index] = entry.next
      else previous.next = entry.next
      this.size -= 1
      if (this.size === 0 && this.#buckets.length > MAX_IDLE_BUCKETS) this.#buckets = newBuckets(MIN_BUCKETS)
      return
    }
  }

  /** The next ID that is not in use. A value can outlive a whole lap of the IDs. */
  freeIdAfter(id: number): number {
    let next = nextId(id)
    while (this.get(next) !== undefined) next = nextId(next)
    return next
  }

  /** A copy, in no particular order. */
  values(): Value[] {
    return this.size === 0 ? [] : this.#entries().map(({ value }) => value)
  }

  #insert(entry: Entry<Value>): void {
    const index = entry.id & (this.#buckets.length - 1)
    entry.next = this.#buckets[index]
    this.#buckets[index] = entry
  }

  #entries(): Entry<Value>[] {
    const entries: Entry<Value>[] = []
    for (const first of this.#buckets)
      for (let entry = first; entry !== undefined; entry = entry.next) entries.push(entry)
    return entries
  }
}

function newBuckets(length: number): undefined[] {
  return Array(length).fill(undefined)
}

/** IDs wrap around within the integers that V8 stores without an allocation. */
export function nextId(id: number): number {
  return (id + 1) % ID_RANGE
}
