/**
 * Round-robin selection for `pick()`. A member list is immutable until a member changes, and keeps
 * its rotation. In a new list, the least recently picked members come first.
 */

import type { Member } from '../../mail/member.ts'
import { BoundedMap } from '../../util/bounded-map.ts'

/** Members whose last pick is remembered. Beyond this, the oldest are evicted. */
const MAX_TRACKED_MEMBERS = 4_096

interface Rotation<Of> {
  readonly order: readonly Of[]
  next: number
}

export class RoundRobin<Of extends Pick<Member, 'name'> = Member> {
  /** Returns an integer from 0 to 255. */
  readonly #random: () => number
  readonly #turns = new WeakMap<readonly Of[], Rotation<Of>>()
  /** The numbers of last picks by name, oldest first. */
  readonly #picked = new BoundedMap<string, number>(MAX_TRACKED_MEMBERS)
  #picks = 0

  constructor(random: () => number) {
    this.#random = random
  }

  next(members: readonly Of[]): Of | undefined {
    if (members.length < 2) return members[0]
    let turn = this.#turns.get(members)
    if (turn === undefined) {
      turn = { order: this.#ordered(members), next: 0 }
      this.#turns.set(members, turn)
    }
    const member = turn.order[turn.next]
    turn.next = (turn.next + 1) % turn.order.length
    this.#picked.set(member.name, ++this.#picks)
    return member
  }

  /** Many members may choose at the same time, so the first of equal ones is random. */
  #ordered(members: readonly Of[]): Of[] {
    const first = Math.floor((this.#random() / 256) * members.length)
    const lastPick = ({ name }: Of) => this.#picked.get(name) ?? 0
    return [...members.slice(first), ...members.slice(0, first)].sort((a, b) => lastPick(a) - lastPick(b))
  }
}
