/**
 * Columns are typed arrays with one entry per row. They grow by 50%, so a quarter is unused on
 * average.
 */

export type Column = Uint8Array | Uint16Array | Uint32Array | Int32Array | Float64Array

/** The new length for a column that must hold `rows` rows. */
export function grownLength(length: number, rows: number): number {
  return Math.max(rows, length + (length >> 1))
}

/** Copies a column into a longer one, and returns the longer one. */
export function longer<Longer extends Column>(from: Column, to: Longer): Longer {
  to.set(from)
  return to
}

const MAX_UINT8 = 0xff
const MAX_UINT16 = 0xffff

type Width = Uint8Array | Uint16Array | Uint32Array

/**
 * A column of integers that uses 1, 2 or 4 bytes per row, depending on its largest value. It suits
 * values such as incarnations, which start small and rarely grow. In a simulation of 10,000
 * members, each byte per row costs 100 MB.
 */
export class NumberColumn {
  #numbers: Width = new Uint8Array(0)
  /** The largest value that fits. At 4 bytes there is no limit, but larger values are truncated. */
  #max = MAX_UINT8

  constructor(rows: number) {
    this.#numbers = new Uint8Array(rows)
  }

  get length(): number {
    return this.#numbers.length
  }

  /** Bytes per row. */
  get width(): number {
    return this.#numbers.BYTES_PER_ELEMENT
  }

  get(row: number): number {
    return this.#numbers[row]
  }

  set(row: number, number: number): void {
    if (number > this.#max) this.#widen(number)
    this.#numbers[row] = number
  }

  /** Appends rows with the value 0. `rows` must be at least the current length. */
  lengthen(rows: number): void {
    this.#numbers = longer(this.#numbers, this.#zeros(rows))
  }

  /**
   * Widens the column for values up to `number`. Doing this before a bulk write keeps V8 from
   * deoptimizing the writing code.
   */
  widenFor(number: number): void {
    if (number > this.#max) this.#widen(number)
  }

  #widen(number: number): void {
    this.#max = number > MAX_UINT16 ? Number.POSITIVE_INFINITY : MAX_UINT16
    this.lengthen(this.length)
  }

  #zeros(rows: number): Width {
    if (this.#max === MAX_UINT8) return new Uint8Array(rows)
    return this.#max === MAX_UINT16 ? new Uint16Array(rows) : new Uint32Array(rows)
  }

  // Simulator

  /** Copies the column of a template. Row 0 keeps its value. */
  copyFrom({ first, second, row, rows }: Template<NumberColumn>): void {
    const own = this.get(0)
    this.#max = first.#max
    this.#numbers = first.#numbers.slice(0, rows)
    this.set(0, own)
    this.set(row, second.get(1))
  }
}

/** A column for values below `end`: 2 bytes per row if that is enough, otherwise 4. */
export function columnBelow(end: number, rows: number): Uint16Array | Uint32Array {
  return end <= MAX_UINT16 + 1 ? new Uint16Array(rows) : new Uint32Array(rows)
}

// Simulator

/**
 * Two members with a complete member list, from which a simulated member copies its state. In a
 * simulation of 10,000 members, this saves 100 million table insertions.
 *
 *     rows of `first`       first  second  ...  new member  ...
 *     rows of `second`      second  first  ...
 *     rows of new member    new member  second  ...  first  ...
 *
 * Each member is in row 0 of its own table. The new member therefore copies all rows of `first`
 * except row 0 and row `row`, where `first` has the new member. That row gets the entry for `first`
 * from row 1 of `second`.
 */
export interface Template<Of> {
  readonly first: Of
  readonly second: Of
  readonly row: number
  /** Number of rows in use. */
  readonly rows: number
}

/** The template for a part of the member. */
export function partOf<Whole, Part>(template: Template<Whole>, part: (whole: Whole) => Part): Template<Part> {
  return { ...template, first: part(template.first), second: part(template.second) }
}

/** Copies the column of a template into one that is long enough. Row 0 keeps its value. */
export function copyColumn(column: Column, { first, second, row, rows }: Template<Column>): void {
  const own = column[0]
  column.set(first.subarray(0, rows))
  column[0] = own
  column[row] = second[1]
}
