/**
 * Interns the member records of all nodes of a simulation. Without this, 10,000 nodes that know
 * each other would not fit into memory.
 */

import { EventReader, withRow } from '../mail/event-records.ts'
import type { MemberRecords } from '../mail/packed-members.ts'
import { EMPTY, hashOf, isEqualRange } from '../util/bytes.ts'
import type { Template } from '../util/columns.ts'
import { grownLength, NumberColumn, partOf } from '../util/columns.ts'
import { MemberSlab } from '../util/member-slab.ts'

const NONE = 0

/**
 * The newest record of each member, by row, like `PackedMembers`. Rows differ between nodes, so the
 * shared records have none.
 */
export class SharedMembers implements MemberRecords {
  readonly #slab: SharedSlab
  /** By row: the number of the record plus one. */
  readonly #numbers = new NumberColumn(0)
  #size = 0

  constructor(slab: SharedSlab) {
    this.#slab = slab
  }

  get size(): number {
    return this.#size
  }

  get rows(): number {
    return this.#numbers.length
  }

  at(row: number): EventReader | undefined {
    const number = this.#numberOf(row)
    return number === NONE ? undefined : new EventReader(withRow(this.#slab.name(number - 1), row))
  }

  put(reader: EventReader): void {
    const { row, bytes, at, length } = reader
    if (row >= this.#numbers.length) this.#numbers.lengthen(grownLength(this.#numbers.length, row + 1))
    if (this.#numbers.get(row) === NONE) this.#size += 1
    const record = withRow(bytes.subarray(at, at + length), 0)
    this.#numbers.set(row, 1 + this.#slab.add(record, 0, length, EMPTY, 0, 0, EMPTY, 0, 0))
  }

  drop(row: number): void {
    if (this.#numberOf(row) === NONE) return
    this.#numbers.set(row, NONE)
    this.#size -= 1
  }

  /** Copies the members of a template. Only this node must be there. */
  copyFrom(template: Template<SharedMembers>): void {
    this.#numbers.copyFrom(partOf(template, (members) => members.#numbers))
    this.#size = template.first.#size
  }

  each(visit: (row: number, record: EventReader) => void): void {
    for (let row = 0; row < this.#numbers.length; row++) {
      const record = this.at(row)
      if (record !== undefined) visit(row, record)
    }
  }

  /** Does nothing: shared records are never removed. */
  compact(): void {}

  #numberOf(row: number): number {
    return row >= 0 && row < this.#numbers.length ? this.#numbers.get(row) : NONE
  }
}

const INITIAL_SLOTS = 1024

/**
 * With units of 32 bytes, three records for each of ten thousand members have numbers of 16 bits.
 */
const UNIT_BYTES = 32

/**
 * Stores equal records once. They stay until the simulation ends, since a node that drops a record
 * does not know whether others have it.
 */
export class SharedSlab extends MemberSlab {
  /**
   * A hash table with open addressing. A slot holds the number of a record plus one; 0 is empty. At
   * least half of the slots are empty.
   */
  #slots = new Uint32Array(INITIAL_SLOTS)
  #count = 0

  constructor() {
    super(UNIT_BYTES)
  }

  protected override kept(number: number, length: number): number {
    const { slab } = this
    const at = number * UNIT_BYTES
    const mask = this.#slots.length - 1
    let slot = hashOf(0, slab, at, at + length) & mask
    for (; this.#slots[slot] !== 0; slot = (slot + 1) & mask) {
      const known = this.#slots[slot] - 1
      const knownAt = known * UNIT_BYTES
      if (isEqualRange(slab, knownAt, knownAt + this.length(known), slab, at, at + length)) return known
    }
    this.#slots[slot] = number + 1
    this.#count += 1
    if (this.#count * 2 > this.#slots.length) this.#grow()
    return super.kept(number, length)
  }

  override drop(): void {}

  override compact(): void {}

  #grow(): void {
    const before = this.#slots
    this.#slots = new Uint32Array(before.length * 2)
    const mask = this.#slots.length - 1
    for (const number of before) {
      if (number === 0) continue
      const at = (number - 1) * UNIT_BYTES
      let slot = hashOf(0, this.slab, at, at + this.length(number - 1)) & mask
      while (this.#slots[slot] !== 0) slot = (slot + 1) & mask
      this.#slots[slot] = number
    }
  }
}
