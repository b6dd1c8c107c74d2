/**
 * The process of each member, by row: about 16 bytes for a member with a stamp. A row gets its entry
 * at the first write, so Serf agents and the members of large simulations take one byte.
 */
import { grownLength, NumberColumn } from '../../util/columns.ts'
import type { ProcessStamp } from '../../wire/messages/process-stamp.ts'

const FIRST_INCARNATION = 1
const FLAG = { isShared: 1, comparesLists: 2 } as const

export class ProcessStamps {
  /** By row. Entry 0 stands for all rows without one. */
  readonly #entry = new NumberColumn(0)
  #entries = 1
  readonly #id = new NumberColumn(1)
  readonly #generation = new NumberColumn(1)
  readonly #since = new NumberColumn(1)
  readonly #incarnation = new NumberColumn(1)
  readonly #flags = new NumberColumn(1)
  readonly #listedAt = new NumberColumn(1)
  readonly #onFirstStamp: (row: number) => void

  constructor(onFirstStamp: (row: number) => void) {
    this.#onFirstStamp = onFirstStamp
    this.#listedAt.set(0, FIRST_INCARNATION)
  }

  get(row: number): ProcessStamp | undefined {
    const entry = this.#entryOf(row)
    const id = this.#id.get(entry)
    if (id === 0) return undefined
    return {
      id,
      generation: this.#generation.get(entry),
      since: this.#since.get(entry),
      incarnation: this.#incarnation.get(entry),
      isShared: (this.#flags.get(entry) & FLAG.isShared) !== 0,
      comparesLists: (this.#flags.get(entry) & FLAG.comparesLists) !== 0,
    }
  }

  /**
   * The incarnation at which the member was listed, if it is uncertain which process had it. 0 if
   * that was the process of the stamp.
   */
  listedAt(row: number): number {
    return this.#listedAt.get(this.#entryOf(row))
  }

  set(row: number, stamp: ProcessStamp, listedAt: number): void {
    const entry = this.#entryOf(row) || this.#add(row)
    if (this.#id.get(entry) === 0) this.#onFirstStamp(row)
    this.#id.set(entry, stamp.id)
    this.#generation.set(entry, stamp.generation)
    this.#since.set(entry, stamp.since)
    this.#incarnation.set(entry, stamp.incarnation)
    this.#flags.set(
      entry,
      (stamp.isShared ? FLAG.isShared : 0) | (stamp.comparesLists ? FLAG.comparesLists : 0),
    )
    this.#listedAt.set(entry, listedAt)
  }

  /** The member is listed at an incarnation. Its stamp counts only if it was made for that one. */
  list(row: number, incarnation: number, stamp?: ProcessStamp): void {
    if (stamp?.incarnation === incarnation) return this.set(row, stamp, 0)
    if (this.#entryOf(row) === 0 && incarnation === FIRST_INCARNATION) return
    const entry = this.#entryOf(row) || this.#add(row)
    this.#id.set(entry, 0)
    this.#listedAt.set(entry, incarnation)
  }

  #entryOf(row: number): number {
    return row < this.#entry.length ? this.#entry.get(row) : 0
  }

  #add(row: number): number {
    const entry = this.#entries++
    if (row >= this.#entry.length) this.#entry.lengthen(grownLength(this.#entry.length, row + 1))
    if (entry >= this.#id.length) {
      const numbers = [this.#id, this.#generation, this.#since, this.#incarnation]
      for (const column of [...numbers, this.#flags, this.#listedAt])
        column.lengthen(grownLength(entry, entry + 1))
    }
    this.#entry.set(row, entry)
    return entry
  }
}
