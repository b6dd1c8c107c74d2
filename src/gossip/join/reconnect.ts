/**
 * Tries to reach failed members again, as `Serf.reconnect`. At each interval one of them may
 * get a push/pull. The probability grows with the share of failed members, so all members
 * together try about equally often in clusters of any size. A stranger at the address of a
 * failed member gets nothing.
 */

import { STATUS } from '../../actors/event-records.ts'
import { formatIp } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'
import type { MemberStatuses } from '../membership/member-status.ts'
import type { PushPull } from '../push-pull/push-pull.ts'

export class Reconnect {
  readonly #context: GossipContext
  readonly #pushPull: PushPull
  readonly #statuses: MemberStatuses
  #isDialling = false
  #nextAt = Number.POSITIVE_INFINITY

  constructor(context: GossipContext, pushPull: PushPull, statuses: MemberStatuses) {
    this.#context = context
    this.#pushPull = pushPull
    this.#statuses = statuses
  }

  begin(): void {
    if (this.#context.settings.reconnectInterval > 0) this.#planNext()
  }

  /** A node that leaves does not bring other members back. */
  get wakeAt(): number {
    return this.#context.self.phase === 'alive' ? this.#nextAt : Number.POSITIVE_INFINITY
  }

  wake(): void {
    const { random, counters, clock } = this.#context
    if (clock.now < this.wakeAt) return
    this.#planNext()
    const { failed, left, known } = this.#statuses.counts()
    if (failed === 0 || this.#isDialling) return
    if (random.next() > failed / Math.max(1, known - failed - left)) return
    const row = this.#failedRow(random.below(failed))
    if (row < 0 || this.#isReplaced(row)) return
    counters.add('folkmoot.reconnect.attempts')
    this.#dial(row)
  }

  #planNext(): void {
    this.#nextAt = this.#context.clock.now + this.#context.settings.reconnectInterval
  }

  /** The row of the failed member with this number. */
  #failedRow(number: number): number {
    const { members } = this.#context
    let left = number
    for (let row = 0; row < members.rowCount; row++) {
      if (!members.isUsed(row) || members.status[row] !== STATUS.failed) continue
      if (left === 0) return row
      left -= 1
    }
    return -1
  }

  /** Whether a live member has the address now. A Serf agent warns about each ping for the old name. */
  #isReplaced(row: number): boolean {
    const { members } = this.#context
    for (let other = 0; other < members.rowCount; other++) {
      if (!members.isUsed(other) || members.status[other] !== STATUS.alive) continue
      if (members.port[other] === members.port[row] && members.sharesAddress(row, other)) return true
    }
    return false
  }

  #dial(row: number): void {
    const { members, counters } = this.#context
    this.#isDialling = true
    const done = (error: string) => {
      this.#isDialling = false
      if (error === '') counters.add('folkmoot.reconnect.reached')
    }
    const exchange = { reason: 'join', oldEvents: 'unasked', done } as const
    const name = members.name(row).slice()
    this.#pushPull.startWith(name, formatIp(members.address(row)), members.port[row], exchange)
  }
}
