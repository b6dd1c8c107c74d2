/** A FIFO queue with an O(1) `shift`, unlike an array. */
export class Fifo<Item> {
  #items: (Item | undefined)[] = []
  /** The index of the oldest item. The empty slots before it are removed in batches. */
  #start = 0
  #isNew = true

  get length(): number {
    return this.#items.length - this.#start
  }

  /** The oldest item; undefined if the queue is empty. */
  get first(): Item | undefined {
    return this.#items.length === 0 ? undefined : this.#items[this.#start]
  }

  /** The item at a position below `length`, counted from the oldest. */
  at(index: number): Item {
    const item = this.#items[this.#start + index]
    if (item === undefined) throw new RangeError(`the queue has no item ${index}`)
    return item
  }

  push(item: Item): void {
    // V8 reserves 17 slots at the first `push()`, and many queues never hold more than one item.
    if (this.#isNew) this.#items = [item]
    else this.#items.push(item)
    this.#isNew = false
  }

  /** Takes the oldest item. */
  shift(): Item | undefined {
    // Most queues hold one item at a time, and keep their array this way.
    if (this.#items.length <= 1) return this.#items.pop()
    const item = this.#items[this.#start]
    // Otherwise a full queue would keep up to twice its limit in memory.
    this.#items[this.#start] = undefined
    this.#start += 1
    if (this.#start * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#start)
      this.#start = 0
    }
    return item
  }

  /** Keeps only the items for which `passes` returns true. */
  keep(passes: (item: Item) => boolean): void {
    this.#items = [...this].filter(passes)
    this.#start = 0
  }

  clear(): void {
    this.#items = []
    this.#start = 0
  }

  *[Symbol.iterator](): Iterator<Item> {
    for (let i = this.#start; i < this.#items.length; i++) {
      const item = this.#items[i]
      if (item !== undefined) yield item
    }
  }
}
