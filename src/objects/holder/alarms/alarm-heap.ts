/** A binary heap by the time of the alarm. Its items know their positions, so that an alarm can move or end. */

export interface HeapItem {
  alarm: number | undefined
  /** -1 outside of the heap. */
  heapIndex: number
}

export class AlarmHeap<Item extends HeapItem> {
  readonly #items: Item[] = []

  get earliest(): Item | undefined {
    return this.#items[0]
  }

  /** The items whose alarms are earlier than this time, in any order. */
  before(time: number): Item[] {
    const { earliest } = this
    return earliest && timeOf(earliest) < time ? this.#items.filter((item) => timeOf(item) < time) : []
  }

  /** Adds an item, or moves it after its `alarm` has changed. */
  place(item: Item): void {
    this.#settle(item, item.heapIndex < 0 ? this.#items.length : item.heapIndex)
  }

  remove(item: Item): void {
    const { heapIndex } = item
    if (heapIndex < 0) return
    item.heapIndex = -1
    const last = this.#items.pop()
    if (last !== undefined && last !== item) this.#settle(last, heapIndex)
  }

  /** Moves the hole at `index` up or down to where the item belongs. */
  #settle(item: Item, index: number): void {
    const items = this.#items
    const time = timeOf(item)
    let hole = index
    for (let parent = (hole - 1) >> 1; hole > 0 && timeOf(items[parent]) > time; parent = (hole - 1) >> 1) {
      this.#put(items[parent], hole)
      hole = parent
    }
    for (let left = 2 * hole + 1; hole >= index && left < items.length; left = 2 * hole + 1) {
      const child = left + 1 < items.length && timeOf(items[left + 1]) < timeOf(items[left]) ? left + 1 : left
      if (timeOf(items[child]) >= time) break
      this.#put(items[child], hole)
      hole = child
    }
    this.#put(item, hole)
  }

  #put(item: Item, index: number): void {
    this.#items[index] = item
    item.heapIndex = index
  }
}

function timeOf({ alarm }: HeapItem): number {
  return alarm ?? Number.POSITIVE_INFINITY
}
