/**
 * Assigns watchers by a hash ring of the member names: each member is watched by its successors. All
 * members compute the same ring from their tables. Successors at the member's own IP address come
 * last, since they would fail with its host.
 */
import { hashOf } from '../../util/bytes.ts'
import type { MemberTable } from '../table/member-table.ts'
import { isActive, NODE_STATE } from '../table/protocol-rules.ts'

/** Members that watch another one. Two of them must agree on a death, and one may be dead too. */
export const WATCHERS_PER_MEMBER = 3

/** The predecessors that are examined. This many in a row may be dead. */
const MAX_PREDECESSORS = 64

/** Members of all versions must compute the same ring, so this never changes. */
const RING_SEED = 0
const RING_SIZE = 2 ** 32

/**
 * The rows of up to `count` members that follow the one in `row`, nearest first. Only members in
 * one of these states count.
 */
export function followers(
  members: MemberTable,
  row: number,
  count: number,
  counts: (state: number) => boolean,
): number[] {
  const from = ringPositionOf(members, row)
  const rows: number[] = []
  const distances: number[] = []
  for (let i = 0; i < members.list.size; i++) {
    const other = members.list.at(i)
    if (other === row || !counts(members.state[other])) continue
    let distance = (ringPositionOf(members, other) - from) >>> 0
    if (rows.length === count && distance >= distances[count - 1]) continue
    if (members.sharesAddress(row, other)) distance += RING_SIZE
    if (rows.length === count && distance >= distances[count - 1]) continue
    let at = rows.length
    while (at > 0 && distances[at - 1] > distance) at -= 1
    rows.splice(at, 0, other)
    distances.splice(at, 0, distance)
    if (rows.length > count) {
      rows.pop()
      distances.pop()
    }
  }
  return rows
}

/**
 * The rows of the members that the one in `row` watches, suspects included. A suspect watches
 * no member, so the members behind it are watched by the next one on the ring.
 */
export function followed(members: MemberTable, row: number): number[] {
  const own = ringPositionOf(members, row)
  const before: { row: number; distance: number }[] = []
  for (let i = 0; i < members.list.size; i++) {
    const other = members.list.at(i)
    if (other === row || !isActive(members.state[other])) continue
    const distance = (own - ringPositionOf(members, other)) >>> 0
    if (before.length === MAX_PREDECESSORS && distance >= before[MAX_PREDECESSORS - 1].distance) continue
    let at = before.length
    while (at > 0 && before[at - 1].distance > distance) at -= 1
    before.splice(at, 0, { row: other, distance })
    if (before.length > MAX_PREDECESSORS) before.pop()
  }
  const rows: number[] = []
  let missed = 0
  for (const { row: other } of before) {
    if (followers(members, other, WATCHERS_PER_MEMBER, isAlive).includes(row)) rows.push(other)
    else if (members.state[other] === NODE_STATE.alive) missed += 1
    // Some members in between may share an address with one of those behind them.
    if (missed > WATCHERS_PER_MEMBER) break
  }
  return rows
}

function isAlive(state: number): boolean {
  return state === NODE_STATE.alive
}

function ringPositionOf(members: MemberTable, row: number): number {
  const name = members.name(row)
  return hashOf(RING_SEED, name, 0, name.length)
}
