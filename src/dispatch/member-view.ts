/**
 * Dispatch's copy of the member list: the newest record of each member. It determines who should
 * respond to a query and who can relay a response, and answers internal queries without gossip.
 */

import { EVENT, EventReader, STATUS } from '../mail/event-records.ts'
import { type MemberRecords, PackedMembers } from '../mail/packed-members.ts'
import { isEqual } from '../util/bytes.ts'
import type { Random } from '../util/random.ts'
import { RowSet } from '../util/row-set.ts'
import { decodeTags } from '../wire/tags.ts'

/** Up to this many live members, `choose` scans them instead of sampling. */
const MAX_SCANNED_MEMBERS = 256

export class MemberView {
  readonly #records: MemberRecords
  readonly #ownName: Uint8Array
  #ownRow = 0
  #changes = 0
  /** The rows of live members, from their first use on. */
  #liveRows: RowSet | undefined

  constructor(ownName: Uint8Array, records: MemberRecords = new PackedMembers()) {
    this.#ownName = ownName
    this.#records = records
  }

  /**
   * Updates the members from packed events. Records outside shared memory are copied, because the
   * buffer is transferred to the application.
   */
  apply(events: Uint8Array): void {
    for (const reader = new EventReader(events); !reader.atEnd; reader.next()) this.#applyRecord(reader)
    this.#records.compact()
  }

  /** A change counter, for invalidating values derived from the members. */
  get changes(): number {
    return this.#changes
  }

  #applyRecord(reader: EventReader): void {
    if (!reader.isMember) return
    this.#changes += 1
    if (reader.kind === EVENT.memberReap) this.#records.drop(reader.row)
    else this.#records.put(reader)
    if (reader.kind !== EVENT.memberReap && isLive(reader.status)) this.#liveRows?.add(reader.row)
    else this.#liveRows?.delete(reader.row)
  }

  get #live(): RowSet {
    if (this.#liveRows !== undefined) return this.#liveRows
    const live = new RowSet()
    this.each(({ row, status }) => isLive(status) && live.add(row))
    this.#liveRows = live
    return live
  }

  /** Calls `visit` for each member that is alive or leaving, and reads no other record. */
  eachLive(visit: (record: EventReader) => void): void {
    const live = this.#live
    for (let row = live.next(0); row >= 0; row = live.next(row + 1)) {
      const record = this.#records.at(row)
      if (record !== undefined) visit(record)
    }
  }

  /** Calls `visit` with the record of each member. */
  each(visit: (record: EventReader) => void): void {
    this.#records.each((_row, record) => visit(record))
  }

  get size(): number {
    return this.#records.size
  }

  /** Finds a member in any status by name, with a linear scan. */
  find(name: Uint8Array): EventReader | undefined {
    let found: EventReader | undefined
    this.each((record) => {
      if (found === undefined && isEqual(record.name, name)) found = record
    })
    return found
  }

  /** The tags of this node as they are now. */
  ownTags(): Readonly<Record<string, string>> {
    const known = this.#records.at(this.#ownRow)
    const own = known !== undefined && isEqual(known.name, this.#ownName) ? known : this.find(this.#ownName)
    if (own === undefined) return {}
    this.#ownRow = own.row
    return decodeTags(own.meta.slice())
  }

  /** Number of members that are alive or leaving, this node included. */
  get liveCount(): number {
    return this.#live.size
  }

  /**
   * Picks up to `count` distinct eligible live members at random. A small cluster is scanned completely.
   * In a large one the number of draws is limited, and almost always sufficient.
   */
  choose(count: number, random: Random, isEligible: (record: EventReader) => boolean): EventReader[] {
    const { rows } = this.#records
    const chosen = new Map<number, EventReader>()
    if (this.liveCount <= MAX_SCANNED_MEMBERS) return this.#shuffled(random, isEligible).slice(0, count)
    for (let draws = 3 * rows; draws > 0 && chosen.size < count; draws--) {
      const record = this.#records.at(random.below(rows))
      if (record !== undefined && isEligible(record)) chosen.set(record.row, record)
    }
    return [...chosen.values()]
  }

  #shuffled(random: Random, isEligible: (record: EventReader) => boolean): EventReader[] {
    const eligible: EventReader[] = []
    this.eachLive((record) => {
      if (!isEligible(record)) return
      const index = random.below(eligible.length + 1)
      eligible.push(eligible[index] ?? record)
      eligible[index] = record
    })
    return eligible
  }
}

/** Whether a member in this status still takes part in the cluster. */
export function isLive(status: number): boolean {
  return status === STATUS.alive || status === STATUS.leaving
}
