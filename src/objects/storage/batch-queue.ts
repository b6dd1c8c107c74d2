/**
 * Runs batches, one at a time. The next takes all that has gathered meanwhile, so no timer delays a single
 * item, and the batches grow with the load.
 */
import { Fifo } from '../../util/fifo.ts'

const MAX_BATCH_KEYS = 1_024
/** A batch ends with the item that exceeds this. */
const MAX_BATCH_BYTES = 4 * 2 ** 20

interface BatchItem {
  readonly key: string
  readonly changedBytes?: number
}

/** Each open object has at most one item here, which bounds the queue. */
export class BatchQueue<Item extends BatchItem> {
  readonly #queue = new Fifo<Item>()
  readonly #defer: (run: () => void) => void
  readonly #run: (batch: readonly Item[]) => Promise<void>
  #isBusy = false
  #batchSize = 0

  /** `run` never rejects. */
  constructor(defer: (run: () => void) => void, run: (batch: readonly Item[]) => Promise<void>) {
    this.#defer = defer
    this.#run = run
  }

  /** The items that wait, and those of the batch that is under way. */
  get size(): number {
    return this.#queue.length + this.#batchSize
  }

  add(item: Item): void {
    this.#queue.push(item)
    this.#plan()
  }

  #plan(): void {
    if (this.#isBusy || this.#queue.length === 0) return
    this.#isBusy = true
    this.#defer(() => void this.#runNext())
  }

  async #runNext(): Promise<void> {
    const batch = this.#take()
    this.#batchSize = batch.length
    await this.#run(batch)
    this.#batchSize = 0
    this.#isBusy = false
    this.#plan()
  }

  /** A duplicate and its successor can both wait here, and one result must not confirm both. */
  #take(): Item[] {
    const batch = new Map<string, Item>()
    let bytes = 0
    for (
      let left = this.#queue.length;
      left > 0 && batch.size < MAX_BATCH_KEYS && bytes < MAX_BATCH_BYTES;
      left--
    ) {
      const item = this.#queue.shift()
      if (item === undefined) break
      if (batch.has(item.key)) this.#queue.push(item)
      else batch.set(item.key, item)
      bytes += item.changedBytes ?? 0
    }
    return [...batch.values()]
  }
}
