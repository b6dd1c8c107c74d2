/**
 * Names, addresses and metadata of members as bytes in one buffer. A record is identified by a
 * number: its offset, divided by the unit. With this, a hundred thousand members need no
 * strings and no objects.
 *
 *     record  | name length u16 | address length u8 | meta length u16 | address | name | meta |
 *
 * Address, name and metadata are in the order of an event record, so that one copy brings
 * them there.
 *
 * Removed records stay as garbage. Once half of the buffer is garbage, `compact` moves the
 * others to a new one.
 */

import { copy, hashOf, isEqualRange } from './bytes.ts'
import type { NumberColumn } from './columns.ts'
import { grownLength } from './columns.ts'

const INITIAL_SLAB_BYTES = 256
const HEADER_BYTES = 5
/** With less garbage than this, compaction is not worth the work. */
const MIN_GARBAGE_BYTES = 1024

/**
 * Where address, name and metadata of a record lie in `bytes`, one after the other. Valid
 * until a record is added.
 */
export interface FactsPlace {
  readonly bytes: Uint8Array
  readonly address: number
  readonly name: number
  readonly meta: number
  readonly end: number
}

export class MemberSlab {
  /**
   * Records begin at multiples of this. A larger unit gives smaller numbers, and leaves more unused
   * bytes between records.
   */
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

  /**
   * Makes room for this many further members, whose names, addresses and metadata have
   * this many bytes.
   */
  reserve(members: number, bytes: number): void {
    this.#room(members * (HEADER_BYTES + this.#unit - 1) + bytes)
  }

  /** Adds a record and returns its number, which is valid until `compact` changes it. */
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
    this.#room(length)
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

  /** Adds a record with the name of another one. */
  replace(number: number, address: Uint8Array, meta: Uint8Array): number {
    const name = this.name(number)
    return this.add(name, 0, name.length, address, 0, address.length, meta, 0, meta.length)
  }

  /** Makes the record garbage. */
  drop(number: number): void {
    this.#garbage += this.length(number)
  }

  /**
   * Frees the garbage, if there is enough of it. `records` has the numbers of all records, at the
   * indexes where `isUsed` is not 0. Numbers change.
   */
  compact(records: NumberColumn, isUsed: Uint8Array, places: number): void {
    if (this.#garbage <= MIN_GARBAGE_BYTES || this.#garbage * 2 <= this.#used) return
    const old = this.#slab
    const slab = new Uint8Array(Math.max(INITIAL_SLAB_BYTES, grownLength(this.#used - this.#garbage, 0)))
    let used = 0
    for (let place = 0; place < places; place++) {
      if (isUsed[place] === 0) continue
      const number = records.get(place)
      const at = number * this.#unit
      const length = this.length(number)
      slab.set(old.subarray(at, at + length), used)
      records.set(place, used / this.#unit)
      used = this.#behind(used + length)
    }
    this.#slab = slab
    this.#used = used
    this.#garbage = 0
  }

  // The next three return views that are valid until a record is added.
  name(number: number): Uint8Array {
    const start = this.#nameStart(number)
    return this.#slab.subarray(start, start + this.nameLength(number))
  }

  address(number: number): Uint8Array {
    const start = number * this.#unit + HEADER_BYTES
    return this.#slab.subarray(start, start + this.addressLength(number))
  }

  meta(number: number): Uint8Array {
    const end = this.#end(number)
    return this.#slab.subarray(end - this.metaLength(number), end)
  }

  /** The same three without views. */
  place(number: number): FactsPlace {
    const address = number * this.#unit + HEADER_BYTES
    const name = address + this.addressLength(number)
    const meta = name + this.nameLength(number)
    return { bytes: this.#slab, address, name, meta, end: meta + this.metaLength(number) }
  }

  nameLength(number: number): number {
    const at = number * this.#unit
    return this.#slab[at] | (this.#slab[at + 1] << 8)
  }

  addressLength(number: number): number {
    return this.#slab[number * this.#unit + 2]
  }

  metaLength(number: number): number {
    const at = number * this.#unit
    return this.#slab[at + 3] | (this.#slab[at + 4] << 8)
  }

  /** Bytes of a record. */
  length(number: number): number {
    return HEADER_BYTES + this.nameLength(number) + this.addressLength(number) + this.metaLength(number)
  }

  hasName(number: number, bytes: Uint8Array, start: number, end: number): boolean {
    const from = this.#nameStart(number)
    return isEqualRange(this.#slab, from, from + this.nameLength(number), bytes, start, end)
  }

  hasAddress(number: number, bytes: Uint8Array, start: number, end: number): boolean {
    const from = number * this.#unit + HEADER_BYTES
    return isEqualRange(this.#slab, from, from + this.addressLength(number), bytes, start, end)
  }

  hasMeta(number: number, bytes: Uint8Array, start: number, end: number): boolean {
    const until = this.#end(number)
    return isEqualRange(this.#slab, until - this.metaLength(number), until, bytes, start, end)
  }

  /** Copies address, name and metadata to `to`, in the order of an event record. */
  copyFacts(number: number, to: Uint8Array, toAt: number): void {
    copy(to, toAt, this.#slab, number * this.#unit + HEADER_BYTES, this.#end(number))
  }

  /** Copies only address and name. */
  copyPlace(number: number, to: Uint8Array, toAt: number): void {
    copy(
      to,
      toAt,
      this.#slab,
      number * this.#unit + HEADER_BYTES,
      this.#end(number) - this.metaLength(number),
    )
  }

  hash(number: number, seed: number): number {
    const start = this.#nameStart(number)
    return hashOf(seed, this.#slab, start, start + this.nameLength(number))
  }

  /**
   * Called with each new record at the end of the buffer. A subclass can return the number of an
   * equal older record instead.
   */
  protected kept(number: number, length: number): number {
    this.#used = this.#behind(number * this.#unit + length)
    return number
  }

  /** The start of the next record after one that ends here. */
  #behind(end: number): number {
    return Math.ceil(end / this.#unit) * this.#unit
  }

  #nameStart(number: number): number {
    return number * this.#unit + HEADER_BYTES + this.addressLength(number)
  }

  #end(number: number): number {
    return number * this.#unit + this.length(number)
  }

  protected get slab(): Uint8Array {
    return this.#slab
  }

  #room(more: number): void {
    const needed = this.#used + more
    if (needed <= this.#slab.length) return
    const grown = new Uint8Array(grownLength(this.#slab.length, needed))
    grown.set(this.#slab.subarray(0, this.#used))
    this.#slab = grown
  }
}
