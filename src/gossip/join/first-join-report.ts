/**
 * Reports the outcome of the first join by the option `seeds`, which no call waits for. Each outcome
 * is logged, and a refusal also becomes an event. The join is retried, so the same outcome is
 * reported only once in ten minutes.
 */
import { type FolkmootError, JoinFailed, JoinRefused, seedErrors } from '../../errors/errors.ts'
import { Throttle } from '../../util/rate-limits.ts'
import type { GossipContext } from '../context.ts'

const REPORT_INTERVAL_MS = 600_000
/** The start of the log line about unresponsive seeds. */
export const NO_RESPONSE_MESSAGE = 'seeds: no other member answers yet'

export class FirstJoinReport {
  readonly #context: GossipContext
  /** One key, so that each change of the outcome is reported immediately. */
  readonly #reports = new Throttle<string>(REPORT_INTERVAL_MS, 1)

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** A join has ended, with this error or without one. */
  onEnd(error: FolkmootError | undefined): void {
    const { log, outbox, clock } = this.#context
    const outcome = error instanceof JoinRefused ? error.reason : (error?.code ?? 'joined')
    if (!this.#reports.allows(outcome, clock.now)) return
    if (error === undefined) return log('info', 'joined the cluster of the seeds')
    if (error instanceof JoinFailed) return log('info', unreachedText(error))
    log('warn', `seeds: ${error.message}`)
    if (!(error instanceof JoinRefused)) return
    const { reason, detail, outcomes } = error
    outbox.toDispatch({
      type: 'join-refused',
      refusal: { type: 'join-refused', reason, detail, outcomes: [...outcomes] },
    })
  }
}

/** The first member of a cluster reaches no other member, which is not an error. */
function unreachedText({ outcomes }: JoinFailed): string {
  const others = outcomes.filter(({ own }) => !own)
  if (others.length === 0) return 'seeds: this member is the only seed'
  return `${NO_RESPONSE_MESSAGE}, they are tried again: ${seedErrors(others)}`
}
