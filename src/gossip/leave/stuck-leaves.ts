/**
 * Finds members that are stuck in the status `leaving`. A leave takes seconds, so a member that is
 * leaving at two consecutive scans is alive: its join intent was lost, or has the same Lamport
 * time as the leave intent. No other member would resend the join intent.
 *
 * Such a member is sent a new leave intent directly. If it is staying, it refutes that with a join
 * intent that overrides both. Serf shows such a member as leaving until it restarts.
 */
import { STATUS } from '../../mail/event-records.ts'
import { formatIp } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'
import type { DirectMessages } from '../events/direct-messages.ts'
import type { MemberStatuses } from '../membership/member-status.ts'

/** The interval of the scans, as a multiple of the longest leave that the settings allow. */
const SCAN_INTERVAL_FACTOR = 3
/** Members that get an intent at one scan. */
const MAX_MEMBERS_PER_SCAN = 64

export class StuckLeaves {
  readonly #context: GossipContext
  readonly #statuses: MemberStatuses
  readonly #directMessages: DirectMessages
  /** Members that were leaving at the last scan: instance by row. */
  #before = new Map<number, number>()
  #nextAt = Number.POSITIVE_INFINITY

  constructor(context: GossipContext, statuses: MemberStatuses, directMessages: DirectMessages) {
    this.#context = context
    this.#statuses = statuses
    this.#directMessages = directMessages
  }

  begin(): void {
    this.#planNext()
  }

  get wakeAt(): number {
    return this.#context.self.phase === 'alive' ? this.#nextAt : Number.POSITIVE_INFINITY
  }

  wake(): void {
    if (this.#context.clock.now < this.wakeAt) return
    this.#planNext()
    const { members, self } = this.#context
    const leaving = new Map<number, number>()
    let asked = 0
    for (const row of members.activeRowsExcept(self.row)) {
      if (members.status[row] !== STATUS.leaving) continue
      const instance = members.instance.get(row)
      leaving.set(row, instance)
      if (this.#before.get(row) !== instance || asked === MAX_MEMBERS_PER_SCAN) continue
      asked += 1
      const intent = this.#statuses.leaveIntentFor(row)
      this.#directMessages.send(formatIp(members.address(row)), members.port[row], intent)
    }
    this.#before = leaving
  }

  #planNext(): void {
    const { clock, settings } = this.#context
    const maxLeaveMs = settings.broadcastTimeout + settings.leavePropagateDelay
    this.#nextAt = clock.now + SCAN_INTERVAL_FACTOR * maxLeaveMs
  }
}
