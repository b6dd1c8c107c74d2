/**
 * Notices that many members join, return or fail together. Forwarding each of these messages at once
 * would double the packets of a cluster that is already busy. So in a large cluster they wait for ticks.
 *
 * A backlog of arrivals is cheaper to get from one state than from a dozen copies of each message.
 * In a burst they therefore expire, and `anti-entropy.ts` fills the gaps.
 */
import type { Clock } from '../../mail/actor.ts'
import type { MemberTable } from '../table/member-table.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'
import { MAX_FAN_OUT } from './fan-out.ts'

/** Arrivals are counted, and this many are subtracted each second. */
const CALM_ARRIVALS_PER_SECOND = 2
/** Above this count, gossip may have missed a member. */
const MAX_RELIABLE_ARRIVALS = 3
const BURST_ARRIVALS = 8
/** A burst ends two seconds after its last arrival at the latest. */
const MAX_COUNTED_ARRIVALS = 12
const MANY_SUSPECTS = 8

export class Churn {
  readonly #clock: Clock
  readonly #members: MemberTable
  #arrivals = 0
  #countedAt = 0

  constructor(clock: Clock, members: MemberTable) {
    this.#clock = clock
    this.#members = members
  }

  /** A member is new, or has returned. */
  addArrival(): void {
    this.#arrivals = Math.min(MAX_COUNTED_ARRIVALS, this.#recentArrivals + 1)
    this.#countedAt = this.#clock.now
  }

  get areGapsLikely(): boolean {
    return this.#recentArrivals > MAX_RELIABLE_ARRIVALS
  }

  get isBurst(): boolean {
    return this.#isLarge && this.#recentArrivals > BURST_ARRIVALS
  }

  get hasManySuspects(): boolean {
    return this.#isLarge && this.#members.countOf(NODE_STATE.suspect) >= MANY_SUSPECTS
  }

  get #isLarge(): boolean {
    return this.#members.aliveCount - 1 > MAX_FAN_OUT
  }

  get #recentArrivals(): number {
    const seconds = (this.#clock.now - this.#countedAt) / 1_000
    return Math.max(0, this.#arrivals - seconds * CALM_ARRIVALS_PER_SECOND)
  }
}
