/**
 * The newest record of each member, by row. Records in shared memory stay where they are. Others
 * are copied into blocks, since their buffer goes on to another thread.
 *
 * Replaced records are garbage. When there is more garbage than records in use, these move to new
 * blocks. Without this, one member could keep the buffer of the 100,000 members that it came with.
 */

import { copy, isEqualRange } from '../util/bytes.ts'
import { EventReader, recordLength } from './event-records.ts'

const INITIAL_ROWS = 16
/**
 * Bytes of a block: as many as are in use, within these limits. So a small cluster takes
 * little memory.
 */
const MIN_BLOCK_BYTES = 1024
const MAX_BLOCK_BYTES = 262_144
/** Fewer bytes of garbage are not worth the work. */
const MIN_GARBAGE_BYTES = 4_096

/**
 * The part of `PackedMembers` that dispatch needs. Simulated nodes share their records
 * and have another class.
 */
export type MemberRecords = Pick<PackedMembers, 'size' | 'rows' | 'at' | 'put' | 'drop' | 'each' | 'compact'>

export class PackedMembers {
  #buffers: Uint8Array[] = []
  /**
   * The place of each row's record: the index of its buffer plus one, or 0 for none, and the
   * offset in the buffer.
   */
  #buffer = new Uint32Array(INITIAL_ROWS)
  #offset = new Uint32Array(INITIAL_ROWS)
  /** The block for the next copies, and the bytes of it that are in use. */
  #block = new Uint8Array(0)
  #used = 0
  /** Bytes of all buffers so far, and those of the records in use. */
  #held = 0
  #live = 0
  #size = 0

  /** Number of members. */
  get size(): number {
    return this.#size
  }

  /** Bytes that are kept in memory, with garbage. */
  get heldBytes(): number {
    return this.#held
  }

  /** All rows are below this number. */
  get rows(): number {
    return this.#buffer.length
  }

  has(row: number): boolean {
    return this.#buffer[row] > 0
  }

  /** A new reader for the record of a row. */
  at(row: number): EventReader | undefined {
    const buffer = this.#buffer[row]
    // A row beyond the end of the column is undefined, which is not above 0 either.
    return buffer > 0 ? new EventReader(this.#buffers[buffer - 1], this.#offset[row]) : undefined
  }

  /** Whether its row has this record, or one with the same bytes. */
  holds({ row, bytes, at, length }: EventReader): boolean {
    const buffer = this.#buffer[row]
    if (!(buffer > 0)) return false
    const own = this.#buffers[buffer - 1]
    const start = this.#offset[row]
    if (own === bytes && start === at) return true
    return start + length <= own.length && isEqualRange(own, start, start + length, bytes, at, at + length)
  }

  /**
   * Replaces the record of the member at which the reader is. After the last one of a buffer
   * `compact` must be called.
   */
  put(reader: EventReader): void {
    const { row, at, length, bytes } = reader
    if (row >= this.#buffer.length) this.#grow(row + 1)
    else if (this.#buffer[row] > 0) this.drop(row)
    if (bytes.buffer instanceof SharedArrayBuffer) this.#refer(row, bytes, at)
    else this.#copyIn(row, bytes, at, at + length)
    this.#live += length
    this.#size += 1
  }

  drop(row: number): void {
    if (!this.has(row)) return
    this.#live -= recordLength(this.#buffers[this.#buffer[row] - 1], this.#offset[row])
    this.#size -= 1
    this.#buffer[row] = 0
  }

  /** Calls `visit` with each member, in the order of the rows. */
  each(visit: (row: number, record: EventReader) => void): void {
    for (let row = 0; row < this.#buffer.length; row++) {
      const record = this.at(row)
      if (record !== undefined) visit(row, record)
    }
  }

  /**
   * Moves the records to new blocks if there is more garbage than records. So each byte is moved at
   * most once for each byte that was written. It must not be called in the middle of a buffer,
   * since a shared one counts as a whole from its first record on.
   */
  compact(): void {
    const garbage = this.#held - this.#live
    if (garbage <= this.#live || garbage < MIN_GARBAGE_BYTES) return
    const before = this.#buffers
    this.#buffers = []
    this.#block = new Uint8Array(0)
    this.#used = 0
    this.#held = 0
    for (let row = 0; row < this.#buffer.length; row++) {
      const buffer = this.#buffer[row]
      if (buffer === 0) continue
      const record = new EventReader(before[buffer - 1], this.#offset[row])
      this.#copyIn(row, record.bytes, record.at, record.at + record.length)
    }
  }

  #refer(row: number, bytes: Uint8Array, at: number): void {
    // The records of a buffer come one after the other, so only the last buffer can be the same.
    if (this.#buffers.at(-1) !== bytes) {
      this.#buffers.push(bytes)
      this.#held += bytes.length
    }
    this.#buffer[row] = this.#buffers.length
    this.#offset[row] = at
  }

  #copyIn(row: number, bytes: Uint8Array, start: number, end: number): void {
    const length = end - start
    if (this.#used + length > this.#block.length || this.#buffers.at(-1) !== this.#block)
      this.#newBlock(length)
    copy(this.#block, this.#used, bytes, start, end)
    this.#buffer[row] = this.#buffers.length
    this.#offset[row] = this.#used
    this.#used += length
    this.#held += length
  }

  #newBlock(min: number): void {
    this.#block = new Uint8Array(Math.max(min, MIN_BLOCK_BYTES, Math.min(this.#live, MAX_BLOCK_BYTES)))
    this.#used = 0
    this.#buffers.push(this.#block)
  }

  #grow(rows: number): void {
    const longer = Math.max(rows, this.#buffer.length * 2)
    this.#buffer = grown(this.#buffer, longer)
    this.#offset = grown(this.#offset, longer)
  }
}

function grown(column: Uint32Array, length: number): Uint32Array<ArrayBuffer> {
  const longer = new Uint32Array(length)
  longer.set(column)
  return longer
}
