/** A FIFO queue with an O(1) `shift`, unlike an array. */
export class Fifo<Item> {
  #items: Item[] = []
  /** The index of the oldest item. Consumed items before it are removed in batches. */
  #start = 0

  get length(): number {
    return this.#items.length - this.#start
  }

  /** The oldest item; undefined if the queue is empty. */
  get first(): Item | undefined {
    return this.#items.length === 0 ? undefined : this.#items[this.#start]
  }

  /** The item at a position below `length`, counted from the oldest. */
  at(index: number): Item {
    return this.#items[this.#start + index]
  }

  push(item: Item): void {
    this.#items.push(item)
  }

  /** Takes the oldest item. */
  shift(): Item | undefined {
    // Most queues hold one item at a time, and keep their array this way.
    if (this.#items.length <= 1) return this.#items.pop()
    const item = this.#items[this.#start]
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
    for (let i = this.#start; i < this.#items.length; i++) yield this.#items[i]
  }
}
