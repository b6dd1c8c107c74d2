import { RingNeighbors, WATCHERS_PER_MEMBER } from '../../../src/gossip/failure/watch-ring.ts'
import type { MemberTable } from '../../../src/gossip/table/member-table.ts'

/** The rows of the members that the one in `row` watches. */
export function watchedBy(members: MemberTable, row: number): readonly number[] {
  const neighbors = new RingNeighbors(members, WATCHERS_PER_MEMBER)
  neighbors.update(row)
  return neighbors.watched
}
