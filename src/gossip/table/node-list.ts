/**
 * A dense list of the rows that memberlist has not forgotten, for random selection. Without it,
 * selection would get slower with every member that was ever known.
 *
 * Until the first removal, the list is implicitly 0, 1, 2 and so on, and takes no memory.
 */
import { grownLength, longer } from '../../util/columns.ts'
import type { Random } from '../../util/random.ts'

const INITIAL_ROWS = 16

export class NodeList {
  /** Empty while the list is 0, 1, 2 and so on. */
  #rows = new Uint32Array(0)
  /** By row: its index in `#rows`, if it is on the list. */
  #positions = new Uint32Array(0)
  #size = 0

  get size(): number {
    return this.#size
  }

  /** The row at an index from 0 to `size` - 1. */
  at(position: number): number {
    return this.#isPlain ? position : this.#rows[position]
  }

  /** Adds a row that is not on the list. */
  add(row: number): void {
    if (this.#isPlain && row !== this.#size) this.#writeOut()
    if (!this.#isPlain) {
      if (row >= this.#positions.length)
        this.#positions = longer(
          this.#positions,
          new Uint32Array(grownLength(this.#positions.length, row + 1)),
        )
      if (this.#size === this.#rows.length)
        this.#rows = longer(this.#rows, new Uint32Array(grownLength(this.#size, 0)))
      this.#rows[this.#size] = row
      this.#positions[row] = this.#size
    }
    this.#size += 1
  }

  /** Removes a row that is on the list. The last row moves to its index. */
  remove(row: number): void {
    if (this.#isPlain && row !== this.#size - 1) this.#writeOut()
    this.#size -= 1
    if (this.#isPlain) return
    const position = this.#positions[row]
    const last = this.#rows[this.#size]
    this.#rows[position] = last
    this.#positions[last] = position
  }

  get #isPlain(): boolean {
    return this.#rows.length === 0
  }

  #writeOut(): void {
    this.#rows = new Uint32Array(grownLength(this.#size, INITIAL_ROWS))
    this.#positions = new Uint32Array(this.#rows.length)
    for (let row = 0; row < this.#size; row++) {
      this.#rows[row] = row
      this.#positions[row] = row
    }
  }
}

/**
 * Picks up to `count` distinct eligible rows. Short lists are shuffled, so no eligible row is
 * missed. In long lists a bounded number of draws almost always finds enough
 * (`memberlist.kRandomNodes`).
 */
export function chooseRows(
  list: NodeList,
  random: Random,
  count: number,
  isEligible: (row: number) => boolean,
): number[] {
  return list.size <= 3 * count
    ? shuffled(list, random, isEligible).slice(0, count)
    : drawn(list, random, count, isEligible)
}

function shuffled(list: NodeList, random: Random, isEligible: (row: number) => boolean): number[] {
  const rows: number[] = []
  for (let i = 0; i < list.size; i++) {
    const row = list.at(i)
    if (!isEligible(row)) continue
    const position = random.below(rows.length + 1)
    rows.push(rows[position] ?? row)
    rows[position] = row
  }
  return rows
}

function drawn(
  list: NodeList,
  random: Random,
  count: number,
  isEligible: (row: number) => boolean,
): number[] {
  const rows: number[] = []
  for (let draws = 3 * list.size; draws > 0 && rows.length < count; draws--) {
    const row = list.at(random.below(list.size))
    if (isEligible(row) && !rows.includes(row)) rows.push(row)
  }
  return rows
}
