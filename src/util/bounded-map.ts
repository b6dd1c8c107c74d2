/**
 * Collections that evict their oldest entry at a limit. Adding an entry again makes it the newest.
 */

export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #capacity: number

  constructor(capacity: number) {
    super()
    this.#capacity = capacity
  }

  override set(key: Key, value: Value): this {
    this.delete(key)
    super.set(key, value)
    if (this.size > this.#capacity) evictOldest(this)
    return this
  }
}

export class BoundedSet<Key> extends Set<Key> {
  readonly #capacity: number

  constructor(capacity: number) {
    super()
    this.#capacity = capacity
  }

  override add(key: Key): this {
    this.delete(key)
    super.add(key)
    if (this.size > this.#capacity) evictOldest(this)
    return this
  }
}

function evictOldest<Key>(collection: Map<Key, unknown> | Set<Key>): void {
  const [oldest] = collection.keys()
  collection.delete(oldest)
}
