/**
 * The newest record of each member, by row. Records in shared memory are referenced in place.
 * Others are copied into blocks, because their buffer is transferred to another thread.
 *
 * Replaced records become garbage, and live records are compacted once garbage exceeds them.
 * Otherwise a single member could pin the buffer of the 100,000 members that it arrived with.
 */

import { copy, isEqualRange } from '../util/bytes.ts'
import { longer } from '../util/columns.ts'
import { EventReader, recordLength } from './event-records.ts'

const INITIAL_ROWS = 16
/** A new block matches the live bytes, within these limits, so small clusters use little memory. */
const MIN_BLOCK_BYTES = 1024
const MAX_BLOCK_BYTES = 262_144
/** Less garbage than this is not worth compacting. */
const MIN_GARBAGE_BYTES = 4_096

/** The subset that dispatch needs. Simulated nodes implement it with shared records. */
export type MemberRecords = Pick<PackedMembers, 'size' | 'rows' | 'at' | 'put' | 'drop' | 'each' | 'compact'>

export class PackedMembers {
  #buffers: Uint8Array[] = []
  /** The location of each row's record: its buffer index plus one (0 for none), and its offset. */
  #buffer = new Uint32Array(INITIAL_ROWS)
  #offset = new Uint32Array(INITIAL_ROWS)
  /** The block that receives the next copies, and its used bytes. */
  #block = new Uint8Array(0)
  #used = 0
  /** Total bytes of all buffers, and bytes of live records. */
  #held = 0
  #live = 0
  #size = 0

  /** Number of members. */
  get size(): number {
    return this.#size
  }

  /** Retained bytes, including garbage. */
  get heldBytes(): number {
    return this.#held
  }

  /** The exclusive upper bound of the rows. */
  get rows(): number {
    return this.#buffer.length
  }

  has(row: number): boolean {
    return this.#buffer[row] > 0
  }

  /** A new reader for the record of a row. */
  at(row: number): EventReader | undefined {
    const buffer = this.#buffer[row]
    // A row beyond the column reads as undefined, which also fails this test.
    return buffer > 0 ? new EventReader(this.#buffers[buffer - 1], this.#offset[row]) : undefined
  }

  /** Whether the row holds this record, or an identical one. */
  holds({ row, bytes, at, length }: EventReader): boolean {
    const buffer = this.#buffer[row]
    if (!(buffer > 0)) return false
    const own = this.#buffers[buffer - 1]
    const start = this.#offset[row]
    if (own === bytes && start === at) return true
    return start + length <= own.length && isEqualRange(own, start, start + length, bytes, at, at + length)
  }

  /**
   * Stores the record at the reader's position. Call `compact` after the last record of a buffer.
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

  /** Calls `visit` for each member, in row order. */
  each(visit: (row: number, record: EventReader) => void): void {
    for (let row = 0; row < this.#buffer.length; row++) {
      const record = this.at(row)
      if (record !== undefined) visit(row, record)
    }
  }

  /**
   * Moves live records to new blocks if garbage exceeds them, which costs amortized O(1) per
   * written byte. Do not call it in the middle of a buffer: a shared buffer is accounted for in
   * full from its first record.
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
    // Records arrive buffer by buffer, so only the last buffer can match.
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
    const length = Math.max(rows, this.#buffer.length * 2)
    this.#buffer = longer(this.#buffer, new Uint32Array(length))
    this.#offset = longer(this.#offset, new Uint32Array(length))
  }
}
