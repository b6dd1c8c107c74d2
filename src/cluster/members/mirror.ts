/**
 * The facade's copy of the member table, which makes `members()` synchronous. Members are stored as
 * packed records. An object is created when the application asks for a member, and is cached until
 * the record changes.
 */
import { EVENT, EventReader } from '../../mail/event-records.ts'
import { type Member, memberOf } from '../../mail/member.ts'
import { PackedMembers } from '../../mail/packed-members.ts'
import { ByteBuffer } from '../../util/byte-buffer.ts'
import { copy, textOf } from '../../util/bytes.ts'
import { RowSet } from '../../util/row-set.ts'

/** With more new members than this, sorting all names again is faster than inserting each. */
const MAX_INSERTED_ROWS = 256

export class Mirror {
  #records = new PackedMembers()
  /** Objects that were made of records, by row. */
  readonly #members: (Member | undefined)[] = []
  #sorted: readonly Member[] | undefined
  /** Rows in the order of the names. An update of a member does not change it. */
  #order: number[] | undefined
  /** Rows of new members that `order` lacks. */
  readonly #newRows: number[] = []
  readonly #rowOf = new Map<string, number>()
  /** Rows that `rowOf` lacks. Names are decoded on the first lookup by name. */
  readonly #unnamed = new RowSet()
  /** Counts the records that have changed a member. */
  changes = 0
  /** The rows that have become alive since `takeJoined()` was last called. */
  #joinedRows: number[] = []
  #through = 0
  #isStale = false
  #waiting: { through: number; resolve: () => void }[] = []
  #beforeChange: (row: number, kind: number) => void = () => undefined

  /** Number of the last event that the mirror holds. */
  get through(): number {
    return this.#through
  }

  /**
   * Whether the members are those from before a restart of the actors, and the new actors
   * have sent none yet.
   */
  get isStale(): boolean {
    return this.#isStale
  }

  /** All rows are below this number. */
  get rows(): number {
    return this.#members.length
  }

  /** Number of members in any status. */
  get size(): number {
    return this.#records.size
  }

  /** Sets a function that is called before a record of this kind changes a row. */
  beforeChange(listener: (row: number, kind: number) => void): void {
    this.#beforeChange = listener
  }

  /** The newest record of each member. After a restart of the actors there are new ones. */
  get records(): PackedMembers {
    return this.#records
  }

  /** All members as packed records, for the actors that are started after a crash. */
  pack(): Uint8Array {
    const packed = new ByteBuffer()
    this.#records.each((_row, { bytes, at, length }) => {
      const start = packed.reserve(length)
      copy(packed.bytes, start, bytes, at, at + length)
    })
    return packed.take()
  }

  /**
   * The actors are started again. The members stay until the first records of the new actors
   * replace all of them.
   */
  keepAcrossRestart(): void {
    this.#reach(Number.POSITIVE_INFINITY)
    this.#through = 0
    this.#isStale = true
  }

  /** Applies packed records and resolves the promises that waited for them. */
  apply(records: Uint8Array, through: number): void {
    if (this.#isStale && records.length > 0) this.#clear()
    for (const reader = new EventReader(records); !reader.atEnd; reader.next()) {
      if (reader.isMember) this.#put(reader)
    }
    this.#records.compact()
    this.#reach(through)
  }

  /** Returns a function that lists the members that have become alive since the last call. */
  takeJoined(): () => string[] {
    const rows = this.#joinedRows
    this.#joinedRows = []
    return () => rows.flatMap((row) => this.#nameOf(row) ?? [])
  }

  /** Resolves when the mirror holds all events up to this number. */
  reached(through: number): Promise<void> {
    if (through <= this.#through) return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push({ through, resolve }))
  }

  /** Resolves all promises of `reached`, since no more events will come. */
  close(): void {
    this.#reach(Number.POSITIVE_INFINITY)
  }

  /** All members by name, in the order of their UTF-16 units. */
  members(): readonly Member[] {
    if (this.#sorted === undefined) {
      this.#order ??= this.#rowsByName()
      for (const row of this.#newRows.splice(0)) this.#insert(this.#order, row)
      const members: Member[] = []
      for (const row of this.#order) {
        const member = this.memberAt(row)
        if (member !== undefined) members.push(member)
      }
      this.#sorted = Object.freeze(members)
    }
    return this.#sorted
  }

  #insert(order: number[], row: number): void {
    const name = this.#nameOf(row) ?? ''
    let low = 0
    for (let high = order.length; low < high; ) {
      const middle = (low + high) >> 1
      if ((this.#nameOf(order[middle]) ?? '') < name) low = middle + 1
      else high = middle
    }
    order.splice(low, 0, row)
  }

  #rowsByName(): number[] {
    this.#newRows.length = 0
    const named: { row: number; name: string }[] = []
    for (let row = 0; row < this.#members.length; row++) {
      const member = this.memberAt(row)
      if (member !== undefined) named.push({ row, name: member.name })
    }
    return named.sort((a, b) => (a.name < b.name ? -1 : 1)).map(({ row }) => row)
  }

  /** The member of this name. The cost does not depend on the number of members. */
  member(name: string): Member | undefined {
    if (this.#unnamed.size > 0) this.#indexNames()
    const row = this.#rowOf.get(name)
    return row === undefined ? undefined : this.memberAt(row)
  }

  memberAt(row: number): Member | undefined {
    const made = this.#members[row]
    if (made !== undefined) return made
    const record = this.#records.at(row)
    if (record === undefined) return undefined
    const member = Object.freeze(memberOf(record))
    this.#members[row] = member
    return member
  }

  #indexNames(): void {
    for (const row of this.#unnamed) {
      const text = this.#nameOf(row)
      if (text !== undefined) this.#rowOf.set(text, row)
    }
    this.#unnamed.clear()
  }

  #clear(): void {
    this.#isStale = false
    this.#records = new PackedMembers()
    this.#members.length = 0
    this.#rowOf.clear()
    this.#unnamed.clear()
    this.#order = undefined
  }

  #put(reader: EventReader): void {
    const { row, instance } = reader
    this.#beforeChange(row, reader.kind)
    this.#sorted = undefined
    this.changes += 1
    if (reader.kind === EVENT.memberJoin) this.#joinedRows.push(row)
    if (reader.kind === EVENT.memberReap) {
      this.#remove(row)
      return
    }
    // The name changes only when another member takes the row.
    const isKnown = this.#records.has(row)
    if (!isKnown || this.#records.at(row)?.instance !== instance) {
      if (isKnown) this.#remove(row)
      this.#unnamed.add(row)
      if (this.#newRows.length >= MAX_INSERTED_ROWS) this.#order = undefined
      else this.#newRows.push(row)
    }
    this.#members[row] = undefined
    this.#records.put(reader)
  }

  #remove(row: number): void {
    const name = this.#nameOf(row)
    if (name === undefined) return
    if (!this.#unnamed.delete(row) && this.#rowOf.get(name) === row) this.#rowOf.delete(name)
    this.#members[row] = undefined
    this.#order = undefined
    this.#records.drop(row)
  }

  /** The name of the member in a row. No object is made of the rest. */
  #nameOf(row: number): string | undefined {
    const made = this.#members[row]
    if (made !== undefined) return made.name
    const record = this.#records.at(row)
    return record === undefined ? undefined : textOf(record.name)
  }

  #reach(through: number): void {
    this.#through = Math.max(this.#through, through)
    if (this.#waiting.length === 0) return
    const due = this.#waiting.filter((waiting) => waiting.through <= this.#through)
    this.#waiting = this.#waiting.filter((waiting) => waiting.through > this.#through)
    for (const { resolve } of due) resolve()
  }
}
