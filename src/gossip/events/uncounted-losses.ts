/**
 * Members evict old sequences, and states omit them, so a loss among those cannot be counted. It can
 * be suspected, though, and the application then gets `resync`.
 */
import type { TimedPart } from '../../mail/actor.ts'
import type { GossipContext } from '../context.ts'

/** A cluster with more active senders than the table holds evicts them all the time. */
const MIN_REPORT_INTERVAL_MS = 30_000

export class UncountedLosses implements TimedPart {
  wakeAt = Number.POSITIVE_INFINITY
  readonly #context: GossipContext
  #reportedAt = Number.NEGATIVE_INFINITY

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** Events that were sent up to this time may be missing. A later report covers them already. */
  suspect(sentAt = Number.POSITIVE_INFINITY): void {
    if (sentAt <= this.#reportedAt) return
    this.wakeAt = Math.max(this.#context.clock.now, this.#reportedAt + MIN_REPORT_INTERVAL_MS)
  }

  wake(): void {
    const { clock, outbox } = this.#context
    if (clock.now < this.wakeAt) return
    this.wakeAt = Number.POSITIVE_INFINITY
    this.#reportedAt = clock.now
    outbox.toDispatch({ type: 'notice', notice: { type: 'uncounted-loss' } })
  }
}
