/**
 * Some rows of the mirror as a list of members, sorted by name in the order of UTF-16 units. After a
 * change, the next list is merged from the previous one and the changed rows, and no other row is read.
 */
import type { Member } from '../../mail/member.ts'
import { RowSet } from '../../util/row-set.ts'

export class SortedMembers {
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
