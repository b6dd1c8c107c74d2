/**
 * Stores the names, addresses and metadata of members in one buffer, so that 100,000 members need
 * no strings and no objects. A record's ID is its offset divided by the unit.
 *
 *     record  | name length u16 | address length u8 | meta length u16 | address | name | meta |
 *
 * Address, name and metadata have the same order as in an event record, so one copy transfers all
 * three.
 *
 * Removed records become garbage. Once half of the buffer is garbage, `compact` moves the live
 * records to a new buffer.
 */

import { copy, hashOf, isEqualRange } from './bytes.ts'
import type { NumberColumn } from './columns.ts'
import { grownLength } from './columns.ts'

const INITIAL_SLAB_BYTES = 256
const HEADER_BYTES = 5
/** With less garbage than this, compaction is not worth the work. */
const MIN_GARBAGE_BYTES = 1024

/**
 * The offsets of a record's contiguous address, name and metadata in `bytes`. Valid until a record
 * is added.
 */
export interface RecordOffsets {
  readonly bytes: Uint8Array
  readonly address: number
  readonly name: number
  readonly meta: number
  readonly end: number
}

export class MemberSlab {
  /** The alignment of records. A larger unit gives smaller IDs, at the cost of more padding. */
  readonly #unit: number
  #slab = new Uint8Array(INITIAL_SLAB_BYTES)
  #used = 0
  #garbage = 0

  constructor(unit = 1) {
    this.#unit = unit
  }

  /** Bytes of the buffer, including garbage and unused space. */
  get bytes(): number {
    return this.#slab.length
  }

  /** Reserves space for `members` more records with `bytes` of names, addresses and metadata. */
  reserve(members: number, bytes: number): void {
    this.#reserve(members * (HEADER_BYTES + this.#unit - 1) + bytes)
  }

  /** Adds a record and returns its ID, which is valid until `compact` changes it. */
  add(
    name: Uint8Array,
    nameStart: number,
    nameEnd: number,
    address: Uint8Array,
    addressStart: number,
    addressEnd: number,
    meta: Uint8Array,
    metaStart: number,
    metaEnd: number,
  ): number {
    const nameLength = nameEnd - nameStart
    const addressLength = addressEnd - addressStart
    const metaLength = metaEnd - metaStart
    const length = HEADER_BYTES + nameLength + addressLength + metaLength
    this.#reserve(length)
    const at = this.#used
    const slab = this.#slab
    slab[at] = nameLength & 255
    slab[at + 1] = nameLength >> 8
    slab[at + 2] = addressLength
    slab[at + 3] = metaLength & 255
    slab[at + 4] = metaLength >> 8
    copy(slab, at + HEADER_BYTES, address, addressStart, addressEnd)
    copy(slab, at + HEADER_BYTES + addressLength, name, nameStart, nameEnd)
    copy(slab, at + length - metaLength, meta, metaStart, metaEnd)
    return this.kept(at / this.#unit, length)
  }

  /** Adds a record with the same name as record `id`. */
  replace(id: number, address: Uint8Array, meta: Uint8Array): number {
    const name = this.name(id)
    return this.add(name, 0, name.length, address, 0, address.length, meta, 0, meta.length)
  }

  /** Marks the record as garbage. */
  drop(id: number): void {
    this.#garbage += this.length(id)
  }

  /**
   * Frees the garbage if there is enough of it. `records` holds the IDs of all live records, at the
   * indexes where `isUsed` is not 0, and is updated with their new IDs.
   */
  compact(records: NumberColumn, isUsed: Uint8Array, count: number): void {
    if (this.#garbage <= MIN_GARBAGE_BYTES || this.#garbage * 2 <= this.#used) return
    const old = this.#slab
    const slab = new Uint8Array(Math.max(INITIAL_SLAB_BYTES, grownLength(this.#used - this.#garbage, 0)))
    let used = 0
    for (let index = 0; index < count; index++) {
      if (isUsed[index] === 0) continue
      const id = records.get(index)
      const at = id * this.#unit
      const length = this.length(id)
      slab.set(old.subarray(at, at + length), used)
      records.set(index, used / this.#unit)
      used = this.#behind(used + length)
    }
    this.#slab = slab
    this.#used = used
    this.#garbage = 0
  }

  // The next three return views that are valid until a record is added.
  name(id: number): Uint8Array {
    const start = this.#nameStart(id)
    return this.#slab.subarray(start, start + this.nameLength(id))
  }

  address(id: number): Uint8Array {
    const start = id * this.#unit + HEADER_BYTES
    return this.#slab.subarray(start, start + this.addressLength(id))
  }

  meta(id: number): Uint8Array {
    const end = this.#end(id)
    return this.#slab.subarray(end - this.metaLength(id), end)
  }

  /** Locates name, address and metadata without creating views. */
  offsets(id: number): RecordOffsets {
    const address = id * this.#unit + HEADER_BYTES
    const name = address + this.addressLength(id)
    const meta = name + this.nameLength(id)
    return { bytes: this.#slab, address, name, meta, end: meta + this.metaLength(id) }
  }

  nameLength(id: number): number {
    const at = id * this.#unit
    return this.#slab[at] | (this.#slab[at + 1] << 8)
  }

  addressLength(id: number): number {
    return this.#slab[id * this.#unit + 2]
  }

  metaLength(id: number): number {
    const at = id * this.#unit
    return this.#slab[at + 3] | (this.#slab[at + 4] << 8)
  }

  /** Bytes of a record. */
  length(id: number): number {
    return HEADER_BYTES + this.nameLength(id) + this.addressLength(id) + this.metaLength(id)
  }

  hasName(id: number, bytes: Uint8Array, start: number, end: number): boolean {
    const from = this.#nameStart(id)
    return isEqualRange(this.#slab, from, from + this.nameLength(id), bytes, start, end)
  }

  hasAddress(id: number, bytes: Uint8Array, start: number, end: number): boolean {
    const from = id * this.#unit + HEADER_BYTES
    return isEqualRange(this.#slab, from, from + this.addressLength(id), bytes, start, end)
  }

  hasMeta(id: number, bytes: Uint8Array, start: number, end: number): boolean {
    const until = this.#end(id)
    return isEqualRange(this.#slab, until - this.metaLength(id), until, bytes, start, end)
  }

  /** Copies address, name and metadata to `to`, in the order of an event record. */
  copyRecord(id: number, to: Uint8Array, toAt: number): void {
    copy(to, toAt, this.#slab, id * this.#unit + HEADER_BYTES, this.#end(id))
  }

  /** Copies only address and name. */
  copyAddressAndName(id: number, to: Uint8Array, toAt: number): void {
    copy(to, toAt, this.#slab, id * this.#unit + HEADER_BYTES, this.#end(id) - this.metaLength(id))
  }

  hash(id: number, seed: number): number {
    const start = this.#nameStart(id)
    return hashOf(seed, this.#slab, start, start + this.nameLength(id))
  }

  /**
   * Called for each appended record. A subclass may return the ID of an identical older record
   * instead.
   */
  protected kept(id: number, length: number): number {
    this.#used = this.#behind(id * this.#unit + length)
    return id
  }

  /** The aligned start of the record that follows `end`. */
  #behind(end: number): number {
    return Math.ceil(end / this.#unit) * this.#unit
  }

  #nameStart(id: number): number {
    return id * this.#unit + HEADER_BYTES + this.addressLength(id)
  }

  #end(id: number): number {
    return id * this.#unit + this.length(id)
  }

  protected get slab(): Uint8Array {
    return this.#slab
  }

  #reserve(more: number): void {
    const needed = this.#used + more
    if (needed <= this.#slab.length) return
    const grown = new Uint8Array(grownLength(this.#slab.length, needed))
    grown.set(this.#slab.subarray(0, this.#used))
    this.#slab = grown
  }
}
