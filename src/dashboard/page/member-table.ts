/** The members as the page lists them: filtered and sorted. */
import { CONDITIONS, type Condition, type PageMember } from '../page-state.ts'
import { isGone, type PathRecord } from '../records.ts'
import { matchesAll, parseFilter, type Searchable, searchableOf } from './filter.ts'

export interface Row {
  readonly member: PageMember
  readonly condition: Condition
  /** Undefined until it is measured, and for a member that is gone. */
  readonly path: PathRecord | undefined
  /** The name for sorting: `web-10` comes after `web-9`. */
  readonly sortName: string
  readonly searchable: Searchable
}

export const SORTED_COLUMNS = ['condition', 'name', 'rtt', 'change'] as const
export type Column = (typeof SORTED_COLUMNS)[number]

export interface Selection {
  readonly filter: string
  /** Only members in this condition. */
  readonly condition: Condition | undefined
  readonly sortedBy: Column
  readonly isReversed: boolean
}

/** Most members are the same objects as in the table before. */
const knownRows = new WeakMap<PageMember, Row>()

export class PageMemberTable {
  readonly #rows = new Map<string, Row>()

  constructor(members: Iterable<PageMember>, paths: readonly PathRecord[]) {
    const pathsByName = new Map(paths.map((path) => [path.name, path]))
    for (const member of members)
      this.#rows.set(member.name, rowOf(member, isGone(member) ? undefined : pathsByName.get(member.name)))
  }

  get size(): number {
    return this.#rows.size
  }

  row(name: string): Row | undefined {
    return this.#rows.get(name)
  }

  all(): Iterable<Row> {
    return this.#rows.values()
  }

  /** How many members are in each condition. */
  counts(): Record<Condition, number> {
    const counts = {
      failed: 0,
      suspect: 0,
      'half-open': 0,
      stalled: 0,
      leaving: 0,
      draining: 0,
      starting: 0,
      alive: 0,
      left: 0,
    }
    for (const { condition } of this.#rows.values()) counts[condition] += 1
    return counts
  }

  select({ filter, condition, sortedBy, isReversed }: Selection): Row[] {
    const all = [...this.#rows.values()]
    const terms = parseFilter(
      filter,
      all.map(({ searchable }) => searchable),
    )
    const rows = all.filter(
      (row) =>
        (condition === undefined || row.condition === condition) &&
        matchesAll(terms, row.searchable, row.condition),
    )
    const rank = RANKS[sortedBy]
    const direction = isReversed ? -1 : 1
    return rows.sort((a, b) => {
      const [one, other] = [rank(a), rank(b)]
      // Unknown values come last in both directions.
      if (one !== other) return one === UNKNOWN ? 1 : other === UNKNOWN ? -1 : (one - other) * direction
      const byName = a.sortName < b.sortName ? -1 : a.sortName > b.sortName ? 1 : 0
      return sortedBy === 'name' ? byName * direction : byName
    })
  }
}

const UNKNOWN = Number.POSITIVE_INFINITY

const RANKS: Readonly<Record<Column, (row: Row) => number>> = {
  condition: ({ condition }) => CONDITIONS.indexOf(condition),
  name: () => 0,
  rtt: ({ path }) => path?.rtt ?? UNKNOWN,
  // The last change first.
  change: ({ member }) => (member.changedAt === null ? UNKNOWN : -member.changedAt),
}

function rowOf(member: PageMember, path: PathRecord | undefined): Row {
  const known = knownRows.get(member)
  if (known !== undefined && known.path === path) return known
  const sortName =
    known?.sortName ?? member.name.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(12, '0'))
  const searchable = known?.searchable ?? searchableOf(member)
  const row = { member, condition: member.condition, path, sortName, searchable }
  knownRows.set(member, row)
  return row
}
