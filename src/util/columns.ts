/**
 * Columns: typed arrays with one entry for each row. They grow by half their length, so on average
 * a quarter of the length is unused.
 */

export type Column = Uint8Array | Uint16Array | Uint32Array | Int32Array | Float64Array

/** The next length of a column that is too short for this number of rows. */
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
 * A column of whole numbers with 1, 2 or 4 bytes a row, as its largest number needs. It is for
 * numbers such as incarnations, which start small and rarely grow. In a simulation of ten thousand
 * members, one byte a row is a tenth of a gigabyte.
 */
export class NumberColumn {
  #numbers: Width = new Uint8Array(0)
  /**
   * The largest number that fits. With 4 bytes there is no limit, but larger numbers lose
   * their upper bits.
   */
  #max = MAX_UINT8

  constructor(rows: number) {
    this.#numbers = new Uint8Array(rows)
  }

  get length(): number {
    return this.#numbers.length
  }

  /** Bytes for each row. */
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

  /** Adds rows with the number 0. `rows` must not be less than the length. */
  lengthen(rows: number): void {
    this.#numbers = longer(this.#numbers, this.#zeros(rows))
  }

  /**
   * Makes the column wide enough for numbers up to this one. Doing it before many numbers are set
   * saves V8 from optimizing their code again.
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

  /** Copies the column of a template. Row 0 keeps its number. */
  copyFrom({ first, second, row, rows }: Template<NumberColumn>): void {
    const own = this.get(0)
    this.#max = first.#max
    this.#numbers = first.#numbers.slice(0, rows)
    this.set(0, own)
    this.set(row, second.get(1))
  }
}

/** A column for numbers below `end`, with 2 bytes a row if that is enough, else 4. */
export function columnBelow(end: number, rows: number): Uint16Array | Uint32Array {
  return end <= MAX_UINT16 + 1 ? new Uint16Array(rows) : new Uint32Array(rows)
}

// Simulator

/**
 * Two members that know a whole cluster, from which a simulated member copies what it would
 * know too. In a simulation of ten thousand members, this replaces a hundred million
 * additions to member tables.
 *
 *     rows of `first`       first  second  ...  new member  ...
 *     rows of `second`      second  first  ...
 *     rows of new member    new member  second  ...  first  ...
 *
 * Each member is in its own row 0. So the new member copies all rows of `first` but two: row 0,
 * which is its own, and row `row`, where `first` has the new member. There it puts what `second`
 * knows of `first`, from row 1.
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

/** Copies the column of a template into one that is long enough. Row 0 keeps its number. */
export function copyColumn(column: Column, { first, second, row, rows }: Template<Column>): void {
  const own = column[0]
  column.set(first.subarray(0, rows))
  column[0] = own
  column[row] = second[1]
}
