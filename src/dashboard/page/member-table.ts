/** The members as the page lists them: kept up to date by events, filtered and sorted. */
import { DRAIN_TAG, STALL_TAG, STARTING_TAG } from '../../options/reserved-tags.ts'
import {
  type EventRecord,
  isGone,
  type MemberRecord,
  OPEN_PATHS,
  type PathRecord,
  type SnapshotRecord,
} from '../records.ts'
import { matchesAll, parseFilter, type Searchable, searchableOf } from './filter.ts'

/** The most urgent first. */
export const CONDITIONS = [
  'failed',
  'suspect',
  'half-open',
  'stalled',
  'leaving',
  'draining',
  'starting',
  'alive',
  'left',
] as const

/**
 * The status of a member, with the reason why it is not ready, and with what only the serving
 * member detects: a suspicion, or probes that come back on detours.
 */
export type Condition = (typeof CONDITIONS)[number]

/** A member in the list. A change makes a new row, so that equal rows are the same object. */
export interface Row {
  readonly member: MemberRecord
  readonly condition: Condition
  /** Undefined until it is loaded, and for a member that is gone. */
  readonly path: PathRecord | undefined
  /** The member that suspects it; null if that is not known, undefined if no member does. */
  readonly suspectedBy: string | null | undefined
  /** The name for sorting: `web-10` comes after `web-9`. */
  readonly sortName: string
  readonly searchable: Searchable
}

export type Column = 'condition' | 'name' | 'rtt' | 'change'

export interface Selection {
  readonly filter: string
  /** Only members in this condition. */
  readonly condition: Condition | undefined
  readonly sortedBy: Column
  readonly isReversed: boolean
}

export class PageMemberTable {
  readonly #rows = new Map<string, Row>()

  get size(): number {
    return this.#rows.size
  }

  row(name: string): Row | undefined {
    return this.#rows.get(name)
  }

  all(): Iterable<Row> {
    return this.#rows.values()
  }

  replace({ members, events }: SnapshotRecord): void {
    const before = new Map(this.#rows)
    this.#rows.clear()
    for (const member of members) {
      this.#rows.set(member.name, rowOf(member, before.get(member.name)?.path, undefined))
    }
    // Suspicions that are still open began with one of these events.
    for (const event of events) this.#applySuspicion(event, event.at)
  }

  apply(event: EventRecord): void {
    if (!('members' in event)) return this.#applySuspicion(event)
    for (const member of event.members) {
      if (event.type === 'member-reap') this.#rows.delete(member.name)
      else this.#rows.set(member.name, rowOf(member, this.#rows.get(member.name)?.path, undefined))
    }
  }

  /** Takes over round trips and paths of all members. */
  locate(paths: readonly PathRecord[]): void {
    for (const path of paths) {
      const row = this.#rows.get(path.name)
      if (row === undefined || isGone(row.member)) continue
      const condition = conditionOf(row.member, path, row.suspectedBy)
      this.#rows.set(path.name, { ...row, path, condition })
    }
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
    const terms = parseFilter(filter)
    const rows = [...this.#rows.values()].filter(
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

  /** `changedBefore`: the member counts as suspected only if it has not changed since. */
  #applySuspicion(event: EventRecord, changedBefore = Number.POSITIVE_INFINITY): void {
    if (event.type !== 'suspect' && event.type !== 'refuted') return
    const row = this.#rows.get(event.member)
    if (row === undefined || (row.member.changedAt ?? 0) > changedBefore) return
    this.#rows.set(
      event.member,
      rowOf(row.member, row.path, event.type === 'suspect' ? event.accuser : undefined),
    )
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

function rowOf(
  member: MemberRecord,
  path: PathRecord | undefined,
  suspectedBy: string | null | undefined,
): Row {
  const condition = conditionOf(member, path, suspectedBy)
  const sortName = member.name.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(12, '0'))
  const searchable = searchableOf(member)
  return { member, condition, path: isGone(member) ? undefined : path, suspectedBy, sortName, searchable }
}

function conditionOf(
  { status, tags }: MemberRecord,
  path: PathRecord | undefined,
  suspectedBy: string | null | undefined,
): Condition {
  if (status !== 'alive') return status
  if (suspectedBy !== undefined) return 'suspect'
  if (!OPEN_PATHS.includes(path?.path ?? null)) return 'half-open'
  if (tags[STALL_TAG] === 'true') return 'stalled'
  if (tags[DRAIN_TAG] === 'true') return 'draining'
  return tags[STARTING_TAG] === 'true' ? 'starting' : 'alive'
}
