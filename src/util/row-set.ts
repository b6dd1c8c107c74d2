/**
 * A set of row numbers, with one byte for each row. In a cluster of a hundred thousand members, a
 * `Set` would leave megabytes of garbage while it grows.
 */

const INITIAL_ROWS = 16

export class RowSet {
  #isIn = new Uint8Array(INITIAL_ROWS)
  #size = 0
  /** All rows of the set are below this. */
  #end = 0

  get size(): number {
    return this.#size
  }

  has(row: number): boolean {
    return this.#isIn[row] === 1
  }

  add(row: number): void {
    if (row >= this.#isIn.length) {
      const longer = new Uint8Array(Math.max(row + 1, this.#isIn.length * 2))
      longer.set(this.#isIn)
      this.#isIn = longer
    }
    if (this.#isIn[row] === 1) return
    this.#isIn[row] = 1
    this.#size += 1
    this.#end = Math.max(this.#end, row + 1)
  }

  /** Returns whether the row was in the set. */
  delete(row: number): boolean {
    if (this.#isIn[row] !== 1) return false
    this.#isIn[row] = 0
    this.#size -= 1
    return true
  }

  /** The first row of the set from `from` on; -1 if there is none. */
  next(from: number): number {
    return this.#size === 0 ? -1 : this.#isIn.indexOf(1, from)
  }

  clear(): void {
    this.#isIn.fill(0, 0, this.#end)
    this.#size = 0
    this.#end = 0
  }

  *[Symbol.iterator](): IterableIterator<number> {
    for (let row = 0; row < this.#end; row++) if (this.#isIn[row] === 1) yield row
  }
}
