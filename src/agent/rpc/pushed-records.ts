/** Records that wait for a slow reader. The agent has the same limit for a slow client. */
const MAX_QUEUED_RECORDS = 512

/**
 * The records that an agent pushes to a client. Beyond a limit, the oldest are dropped and counted.
 */
export class PushedRecords<Item> implements AsyncIterableIterator<Item> {
  readonly #waiting: ((result: IteratorResult<Item>) => void)[] = []
  readonly #items: Item[] = []
  readonly #onReturn: () => void
  #isOver = false
  /** Records that were dropped because they were not read in time. */
  dropped = 0

  /** `onReturn` is called when the reader stops. */
  constructor(onReturn: () => void) {
    this.#onReturn = onReturn
  }

  push(item: Item): void {
    const reader = this.#waiting.shift()
    if (reader !== undefined) return reader({ done: false, value: item })
    if (this.#isOver) return
    this.#items.push(item)
    if (this.#items.length <= MAX_QUEUED_RECORDS) return
    this.#items.shift()
    this.dropped += 1
  }

  /** Ends the iterator after the records that are already there. */
  end(): void {
    this.#isOver = true
    for (const reader of this.#waiting.splice(0)) reader({ done: true, value: undefined })
  }

  next(): Promise<IteratorResult<Item>> {
    const item = this.#items.shift()
    if (item !== undefined) return Promise.resolve({ done: false, value: item })
    if (this.#isOver) return Promise.resolve({ done: true, value: undefined })
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  return(): Promise<IteratorResult<Item>> {
    this.#items.length = 0
    this.end()
    this.#onReturn()
    return Promise.resolve({ done: true, value: undefined })
  }

  [Symbol.asyncIterator](): this {
    return this
  }
}
