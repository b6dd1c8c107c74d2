/**
 * Forces another member to leave, like `Serf.RemoveFailedNode`, by broadcasting a leave intent in
 * its name. The command completes when the broadcast is done, or after `broadcastTimeout`. Unlike
 * in Serf, unknown names are rejected.
 *
 * A prune makes every member remove the entry and report it, so thousands of prunes could overload
 * a cluster. They are rate-limited to a burst of 64 and then one a second. The others are queued,
 * and rejected beyond a limit.
 */
import { BroadcastTimeout, InvalidArgument, TooManyPrunes, UnknownMember } from '../../errors/errors.ts'
import { TokenBucket } from '../../util/rate-limits.ts'
import type { GossipContext } from '../context.ts'
import type { LeaveAction, MemberStatuses } from '../membership/member-status.ts'

/** The rate limit for prunes. */
const PRUNE_BURST = 64
const PRUNES_PER_SECOND = 1
const MAX_QUEUED_PRUNES = 4_096

interface ForceLeave {
  readonly id: number
  readonly name: Uint8Array
  readonly text: string
  readonly leaveAction: LeaveAction
  endsAt: number
  isSent: boolean
}

export class ForceLeaves {
  readonly #context: GossipContext
  readonly #statuses: MemberStatuses
  /** Those whose broadcasts are in flight. */
  #running: ForceLeave[] = []
  readonly #waiting: ForceLeave[] = []
  readonly #prunes = new TokenBucket(PRUNE_BURST, PRUNES_PER_SECOND)

  constructor(context: GossipContext, statuses: MemberStatuses) {
    this.#context = context
    this.#statuses = statuses
  }

  get wakeAt(): number {
    let next = this.#waiting.length === 0 ? Number.POSITIVE_INFINITY : this.#prunes.nextAt
    for (const { endsAt } of this.#running) next = Math.min(next, endsAt)
    return next
  }

  /** The command `force-leave`. */
  start(id: number, text: string, leaveAction: LeaveAction): void {
    const { outbox, clock } = this.#context
    const name = new TextEncoder().encode(text)
    const refusal = this.#refusal(text, name, leaveAction)
    if (refusal !== undefined) return outbox.replyError(id, refusal)
    const leave: ForceLeave = { id, name, text, leaveAction, endsAt: clock.now, isSent: false }
    if (leaveAction === 'prune' && !this.#prunes.take(clock.now)) this.#waiting.push(leave)
    else this.#broadcast(leave)
  }

  wake(): void {
    const { now } = this.#context.clock
    while (this.#waiting.length > 0 && this.#prunes.take(now)) {
      const next = this.#waiting.shift()
      if (next !== undefined) this.#broadcast(next)
    }
    const ended = this.#running.filter(({ endsAt }) => endsAt <= now)
    if (ended.length === 0) return
    this.#running = this.#running.filter(({ endsAt }) => endsAt > now)
    for (const leave of ended) this.#answer(leave)
  }

  #refusal(text: string, name: Uint8Array, leaveAction: LeaveAction): Error | undefined {
    if (text === this.#context.self.identity.name)
      return new InvalidArgument('forceLeave: we leave with leave()')
    if (this.#statuses.find(name) < 0) return new UnknownMember(text)
    const isFull = leaveAction === 'prune' && this.#waiting.length >= MAX_QUEUED_PRUNES
    return isFull ? new TooManyPrunes(MAX_QUEUED_PRUNES) : undefined
  }

  #broadcast(leave: ForceLeave): void {
    const { clock, settings } = this.#context
    const row = this.#statuses.find(leave.name)
    // Another member pruned it while this prune was queued.
    if (row < 0) {
      leave.isSent = true
      this.#answer(leave)
      return
    }
    const isAlone = this.#statuses.counts().othersAlive === 0
    leave.isSent = isAlone
    leave.endsAt = isAlone ? clock.now : clock.now + settings.broadcastTimeout
    this.#running.push(leave)
    this.#statuses.announceLeave(row, leave.leaveAction, () => {
      leave.isSent = true
      leave.endsAt = Number.NEGATIVE_INFINITY
    })
  }

  #answer({ id, name, text, isSent }: ForceLeave): void {
    const { outbox } = this.#context
    if (isSent) outbox.reply<'force-leave'>(id, { status: this.#statuses.statusOf(name) })
    else outbox.replyError(id, new BroadcastTimeout(`the forced leave of ${text}`))
  }
}
