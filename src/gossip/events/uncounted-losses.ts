/**
 * Members evict old sequences, and states omit them, so a loss among those cannot be counted. It can
 * be suspected, though, and the application then gets `resync`.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import type { GossipContext } from '../context.ts'

/** Limits `resync` reports: with more active senders than the table holds, evictions never stop. */
const MIN_REPORT_INTERVAL_MS = 30_000

export class UncountedLosses implements TimedComponent {
  wakeAt = Number.POSITIVE_INFINITY
  readonly #context: GossipContext
  #reportedAt = Number.NEGATIVE_INFINITY

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** Schedules a report that events sent up to `sentAt` may be missing, unless one was made since then. */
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
