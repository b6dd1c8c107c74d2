/**
 * Reports the outcome of the first join by the option `seeds`, which no call waits for. Each outcome
 * is logged, and a refusal also becomes an event. The join is retried, so the same outcome is
 * reported only once in ten minutes.
 */
import type { FolkmootError } from '../../errors/errors.ts'
import { JoinFailed, JoinRefused, seedErrors } from '../../errors/joins.ts'
import { Throttle } from '../../util/rate-limits.ts'
import type { GossipContext } from '../context.ts'
import type { UndialedSeeds } from './seed-dialer.ts'

const REPORT_INTERVAL_MS = 600_000

export class FirstJoinReport {
  readonly #context: GossipContext
  /** One key, so that each change of the outcome is reported immediately. */
  readonly #reports = new Throttle<string>(REPORT_INTERVAL_MS, 1)
  /** The reasons for unusable seeds that have been logged. There are two. */
  readonly #warned = new Set<string>()

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** Retries cannot help with these seeds, so each reason is logged once. */
  warnOfUnusable({ unusable }: UndialedSeeds): void {
    for (const [seed, reason] of unusable) {
      if (!this.#warned.has(reason))
        this.#context.log('warn', `seeds: cannot use ${seed}: ${reason}`, 'unusable')
      this.#warned.add(reason)
    }
  }

  /** A join has ended, with this error or without one. */
  onEnd(error: FolkmootError | undefined, undialed: UndialedSeeds): void {
    const { log, outbox, clock } = this.#context
    this.warnOfUnusable(undialed)
    const outcome = error instanceof JoinRefused ? error.reason : (error?.code ?? 'joined')
    if (error instanceof JoinFailed) return this.#reportUnreached(error, undialed)
    if (!this.#reports.allows(outcome, clock.now)) return
    if (error === undefined) return log('info', 'joined the cluster of the seeds')
    log('warn', `seeds: ${error.message}`, 'failed')
    if (!(error instanceof JoinRefused)) return
    const { reason, detail, outcomes } = error
    outbox.toDispatch({
      type: 'notice',
      notice: { type: 'join-refused', reason, detail, outcomes: [...outcomes] },
    })
  }

  /** The first member of a cluster reaches no other member, which is not an error. */
  #reportUnreached({ outcomes }: JoinFailed, { own, unusable }: UndialedSeeds): void {
    const { log, clock } = this.#context
    const others = outcomes.filter(({ seed }) => !own.has(seed) && !unusable.has(seed))
    // A name can list this member alone at first, and its peers later.
    if (!this.#reports.allows(others.length > 0 ? 'unanswered' : 'undialed', clock.now)) return
    if (others.length > 0)
      log(
        'info',
        `seeds: no other member answers yet, they are tried again: ${seedErrors(others)}`,
        'unanswered',
      )
    else if (unusable.size === 0) log('info', 'seeds: this member is the only seed')
  }
}
