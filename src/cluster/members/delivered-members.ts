/**
 * The members as the events delivered so far show them. The mirror is ahead of it, since it does
 * not wait for slow listeners. An iterator that begins in between gets these members first, and
 * then every later event once.
 *
 * Only the difference to the mirror is kept: rows that have changed in the mirror, as listeners
 * know them. After a crash the actors number their rows anew, and the mirror begins with new
 * records. The old ones are kept until listeners have all earlier events.
 */
import { EVENT, EventReader } from '../../mail/event-records.ts'
import type { Member } from '../../mail/member.ts'
import { memberOf } from '../../mail/member.ts'
import { PackedMembers } from '../../mail/packed-members.ts'
import { RowSet } from '../../util/row-set.ts'
import type { Mirror } from './mirror.ts'

/** The record of a member as listeners know it; undefined if they do not know it. */
export type DeliveredRecord = Uint8Array | undefined

/** The records of a mirror, and those rows of which listeners know something else. */
interface Generation {
  readonly records: PackedMembers
  readonly rows: RowOverlay
}

export class DeliveredMembers {
  readonly #mirror: Mirror
  #rows = new RowOverlay()
  /** The members before a restart of the actors, while their last events are still delivered. */
  #beforeRestart: Generation | undefined

  constructor(mirror: Mirror) {
    this.#mirror = mirror
    mirror.observe((row, kind) => {
      // Listeners know restored members already.
      if (kind === EVENT.memberRestored || this.#rows.has(row)) return
      const record = mirror.records.at(row)
      if (record === undefined) this.#rows.setUnknown(row)
      else this.#rows.set(record)
    })
  }

  /** Whether listeners may know other members than the mirror shows. */
  get isBehind(): boolean {
    return this.#beforeRestart !== undefined || this.#rows.size > 0
  }

  get #generation(): Generation {
    return this.#beforeRestart ?? { records: this.#mirror.records, rows: this.#rows }
  }

  /** The member of this record as listeners know it before the record is delivered. */
  before({ row }: EventReader): DeliveredRecord {
    const { records, rows } = this.#generation
    return rows.has(row) ? rows.get(row) : copyOf(records.at(row))
  }

  /** The record goes to the listeners. */
  deliver(record: EventReader): void {
    const { records, rows } = this.#generation
    const isReaped = record.kind === EVENT.memberReap
    // In most cases the mirror shows the same, and nothing is copied.
    if (isReaped ? !records.has(record.row) : records.holds(record)) rows.delete(record.row)
    else if (isReaped) rows.setUnknown(record.row)
    else rows.set(record)
  }

  /** All events up to this number have been delivered. */
  onCaughtUp(through: number): void {
    if (this.isCurrentAt(through)) this.#rows.clear()
    else this.#generation.rows.compact()
  }

  /**
   * Whether listeners know the same members as the mirror shows, once they have all
   * events up to this number.
   */
  isCurrentAt(through: number): boolean {
    return this.#beforeRestart === undefined && through >= this.#mirror.through
  }

  /** All members as listeners know them, sorted by name. */
  members(): readonly Member[] {
    return this.isBehind ? Object.freeze(sorted(this.#list())) : this.#mirror.members()
  }

  /** The actors have crashed. Their last events may still be delivered, with the old records. */
  keepAcrossRestart(): void {
    this.#beforeRestart ??= this.#generation
    this.#rows = new RowOverlay()
  }

  /**
   * All events from before the restart have been delivered. From now on listeners know the members
   * of the new actors. Returns the number of members whose status has changed without an event.
   */
  finishRestart(): number {
    const before = new Map(this.#list().map(({ name, status }) => [name, status]))
    this.#beforeRestart = undefined
    let changed = 0
    for (const { name, status } of this.#list()) {
      if (before.get(name) !== status) changed += 1
      before.delete(name)
    }
    return changed + before.size
  }

  #list(): Member[] {
    const { records, rows } = this.#generation
    const members: (Member | undefined)[] = []
    for (let row = 0; row < records.rows; row++) {
      if (rows.has(row)) members.push(memberIn(rows.get(row)))
      else members.push(this.#beforeRestart ? memberIn(copyOf(records.at(row))) : this.#mirror.memberAt(row))
    }
    return members.filter((member) => member !== undefined)
  }
}

/** The member that a record shows. */
export function memberIn(record: DeliveredRecord): Member | undefined {
  return record && Object.freeze(memberOf(new EventReader(record)))
}

/** Sorts the list itself by name, in the order of UTF-16 units. */
export function sorted(members: Member[]): Member[] {
  return members.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/**
 * Rows of which listeners know something else than the mirror shows: another record, or no member.
 * Records in shared memory are not copied.
 */
export class RowOverlay {
  readonly #unknown = new RowSet()
  #records = new PackedMembers()

  get size(): number {
    return this.#unknown.size + this.#records.size
  }

  has(row: number): boolean {
    return this.#unknown.has(row) || this.#records.has(row)
  }

  get(row: number): DeliveredRecord {
    return copyOf(this.#records.at(row))
  }

  /** Listeners know the member of this row as the record shows it. */
  set(record: EventReader): void {
    this.#unknown.delete(record.row)
    this.#records.put(record)
  }

  /** Listeners know no member of this row. */
  setUnknown(row: number): void {
    if (this.#records.has(row)) this.#records.drop(row)
    this.#unknown.add(row)
  }

  delete(row: number): void {
    if (!this.#unknown.delete(row)) this.#records.drop(row)
  }

  /** Releases memory that is no longer needed. Call this between two buffers of records. */
  compact(): void {
    if (this.#records.size > 0) this.#records.compact()
    else if (this.#records.heldBytes > 0) this.#records = new PackedMembers()
  }

  clear(): void {
    this.#unknown.clear()
    this.#records = new PackedMembers()
  }
}

function copyOf(record: EventReader | undefined): DeliveredRecord {
  return record?.bytes.slice(record.at, record.at + record.length)
}
