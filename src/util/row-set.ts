/**
 * A set of rows with one byte per row. With 100,000 members, a `Set` would produce megabytes of
 * garbage as it grows.
 */

const INITIAL_ROWS = 16

export class RowSet {
  #isIn = new Uint8Array(INITIAL_ROWS)
  #size = 0
  /** The exclusive upper bound of the rows in the set. */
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

  /** The first row in the set at or after `from`, or -1. */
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
