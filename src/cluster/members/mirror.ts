/**
 * The facade's copy of the member table, which makes `members()` synchronous. Members are stored as
 * packed records. An object is created when the application asks for a member, and is cached until
 * the record changes.
 */
import { EVENT, EventReader, STATUS } from '../../mail/event-records.ts'
import { type Member, type MemberChanges, memberOf } from '../../mail/member.ts'
import { PackedMembers } from '../../mail/packed-members.ts'
import { ByteBuffer } from '../../util/byte-buffer.ts'
import { copy, textOf } from '../../util/bytes.ts'
import { RowSet } from '../../util/row-set.ts'

export class Mirror {
  #records = new PackedMembers()
  /** Objects that were made of records, by row. */
  readonly #members: (Member | undefined)[] = []
  readonly #all = new SortedMembers((row) => this.memberAt(row))
  readonly #alive = new SortedMembers((row) =>
    this.#records.at(row)?.status === STATUS.alive ? this.memberAt(row) : undefined,
  )
  readonly #rowOf = new Map<string, number>()
  /** Rows that `rowOf` lacks. Names are decoded on the first lookup by name. */
  readonly #unnamed = new RowSet()
  /** Counts the records that have changed a member. */
  changes = 0
  /** The rows that have become alive since `takeChanges()` was last called. */
  #joinedRows: number[] = []
  #failures = new Map<string, Member | undefined>()
  #through = 0
  #isStale = false
  #waiting: { through: number; resolve: () => void }[] = []
  readonly #observers: ((row: number, kind: number) => void)[] = []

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

  /** Calls `observer` before a record of this kind changes a row. */
  observe(observer: (row: number, kind: number) => void): void {
    this.#observers.push(observer)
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

  /** The changes since the last call. */
  takeChanges(): MemberChanges {
    const [rows, failures] = [this.#joinedRows, this.#failures]
    this.#joinedRows = []
    this.#failures = new Map()
    return { joined: () => rows.flatMap((row) => this.#nameOf(row) ?? []), failures }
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
    return this.#all.list
  }

  /** The members in the status `alive`, in the same order. Other members cost nothing. */
  alive(): readonly Member[] {
    return this.#alive.list
  }

  /** The member of this name. The cost does not depend on the number of members. */
  member(name: string): Member | undefined {
    const row = this.#find(name)
    return row === undefined ? undefined : this.memberAt(row)
  }

  /** Whether this member has failed with evidence that its process has exited. */
  hasExited(name: string): boolean {
    const row = this.#find(name)
    return row !== undefined && this.#records.at(row)?.hasExited === true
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

  #find(name: string): number | undefined {
    if (this.#unnamed.size > 0) this.#indexNames()
    return this.#rowOf.get(name)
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
    this.#records.each((row, record) => this.#onOutdated(row, record))
    this.#records = new PackedMembers()
    this.#members.length = 0
    this.#rowOf.clear()
    this.#unnamed.clear()
  }

  #put(reader: EventReader): void {
    const { row, instance } = reader
    for (const observer of this.#observers) observer(row, reader.kind)
    this.changes += 1
    const before = this.#records.at(row)
    if (before !== undefined) this.#onOutdated(row, before)
    if (reader.kind === EVENT.memberJoin) this.#joinedRows.push(row)
    if (reader.kind === EVENT.memberReap) {
      this.#remove(row)
      return
    }
    // The name changes only when another member takes the row.
    if (before?.instance !== instance) {
      this.#remove(row)
      this.#unnamed.add(row)
    }
    this.#members[row] = undefined
    this.#records.put(reader)
    this.#all.onChange(row)
    if (reader.status === STATUS.alive) this.#alive.onChange(row)
    else if (reader.status === STATUS.failed) this.#noteFailure(textOf(reader.name), undefined)
  }

  /** The record of a row is about to be replaced or removed. */
  #onOutdated(row: number, { status, name }: EventReader): void {
    this.#all.onChange(row)
    if (status === STATUS.alive) this.#alive.onChange(row)
    else if (status === STATUS.failed) this.#noteFailure(textOf(name), this.memberAt(row))
  }

  #noteFailure(name: string, before: Member | undefined): void {
    if (!this.#failures.has(name)) this.#failures.set(name, before)
  }

  #remove(row: number): void {
    const name = this.#nameOf(row)
    if (name === undefined) return
    if (!this.#unnamed.delete(row) && this.#rowOf.get(name) === row) this.#rowOf.delete(name)
    this.#members[row] = undefined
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

/**
 * Some rows of the mirror as a list of members, sorted by name in the order of UTF-16 units. After a
 * change, the next list is merged from the previous one and the changed rows, and no other row is read.
 */
class SortedMembers {
  readonly #memberAt: (row: number) => Member | undefined
  readonly #changed = new RowSet()
  #list: readonly Member[] = Object.freeze([])
  /** The row of each member of the list. */
  #rows: number[] = []

  /** `memberAt` returns undefined for a row that does not belong to the list. */
  constructor(memberAt: (row: number) => Member | undefined) {
    this.#memberAt = memberAt
  }

  /** Frozen, and the same array until `onChange()` is called. */
  get list(): readonly Member[] {
    if (this.#changed.size > 0) this.#merge()
    return this.#list
  }

  onChange(row: number): void {
    this.#changed.add(row)
  }

  #merge(): void {
    const added: { row: number; member: Member }[] = []
    for (let row = this.#changed.next(0); row >= 0; row = this.#changed.next(row + 1)) {
      const member = this.#memberAt(row)
      if (member !== undefined) added.push({ row, member })
    }
    added.sort((a, b) => (a.member.name < b.member.name ? -1 : 1))
    // Frozen arrays are slow to index.
    const before = [...this.#list]
    const list: Member[] = []
    const rows: number[] = []
    let next = 0
    const keepUntil = (end: number): void => {
      for (; next < end; next++) {
        if (this.#changed.has(this.#rows[next])) continue
        list.push(before[next])
        rows.push(this.#rows[next])
      }
    }
    for (const { row, member } of added) {
      keepUntil(positionOf(member.name, before, next))
      list.push(member)
      rows.push(row)
    }
    keepUntil(before.length)
    this.#changed.clear()
    this.#list = Object.freeze(list)
    this.#rows = rows
  }
}

/** The first index at or after `from` whose member does not sort before the name. */
function positionOf(name: string, members: readonly Member[], from: number): number {
  let low = from
  for (let high = members.length; low < high; ) {
    const middle = (low + high) >> 1
    if (members[middle].name < name) low = middle + 1
    else high = middle
  }
  return low
}
