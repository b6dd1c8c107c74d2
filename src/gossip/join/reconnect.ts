/**
 * Reconnects to failed members, as `Serf.reconnect` does. In each interval, one of them may get a
 * push/pull. The probability grows with the share of failed members, so that the attempts of the
 * whole cluster do not grow with its size. Another process at a failed member's address gets no state.
 */

import { STATUS } from '../../mail/event-records.ts'
import { formatIp } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'
import type { MemberStatuses } from '../membership/member-status.ts'
import type { PushPull } from '../push-pull/push-pull.ts'
import { RetrySchedule } from './retry-schedule.ts'

export class Reconnect {
  readonly #context: GossipContext
  readonly #pushPull: PushPull
  readonly #statuses: MemberStatuses
  readonly #schedule: RetrySchedule

  constructor(context: GossipContext, pushPull: PushPull, statuses: MemberStatuses) {
    this.#context = context
    this.#pushPull = pushPull
    this.#statuses = statuses
    this.#schedule = new RetrySchedule(context, context.settings.reconnectInterval)
  }

  begin(): void {
    const { reconnectInterval } = this.#context.settings
    if (reconnectInterval > 0) this.#schedule.retryAfter(reconnectInterval)
  }

  get wakeAt(): number {
    return this.#schedule.dueAt
  }

  wake(): void {
    const { random, settings } = this.#context
    if (!this.#schedule.isDue) return
    this.#schedule.retryAfter(settings.reconnectInterval)
    const { failed, left, known } = this.#statuses.counts()
    if (failed === 0 || random.next() > failed / Math.max(1, known - failed - left)) return
    const row = this.#failedRow(random.below(failed))
    if (row >= 0 && !this.#isReplaced(row)) this.#dial(row)
  }

  /** The row of the failed member at this index. */
  #failedRow(index: number): number {
    const { members } = this.#context
    let seen = 0
    for (let row = 0; row < members.rowCount; row++)
      if (members.isUsed(row) && members.status[row] === STATUS.failed && seen++ === index) return row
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
    counters.add('folkmoot.reconnect.attempts')
    this.#schedule.isInFlight = true
    const done = (error: string) => {
      this.#schedule.isInFlight = false
      if (error === '') counters.add('folkmoot.reconnect.reached')
    }
    const exchange = { reason: 'join', oldEvents: 'unasked', done } as const
    const name = members.name(row).slice()
    this.#pushPull.startWith(name, formatIp(members.address(row)), members.port[row], exchange)
  }
}
