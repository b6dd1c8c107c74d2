/**
 * Reports the outcome of the first join by the option `seeds`, since no call waits for it. A
 * refusal is logged and becomes an event. An unconfirmed join and silent seeds are logged. The join
 * is tried again and again, so the same outcome is reported once in ten minutes.
 */
import { type FolkmootError, JoinFailed, JoinRefused, seedErrors } from '../../errors/errors.ts'
import { Throttle } from '../../util/rate-limits.ts'
import type { GossipContext } from '../context.ts'

const REPORT_INTERVAL_MS = 600_000
/** The line about silent seeds begins with this. */
export const NO_RESPONSE_MESSAGE = 'seeds: no other member answers yet'

export class EntryReport {
  readonly #context: GossipContext
  /** One key, so that another outcome is reported at once, and the first one again after it. */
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

/** The first member of a cluster reaches no other one, which is no error. */
function unreachedText({ outcomes }: JoinFailed): string {
  const others = outcomes.filter(({ own }) => !own)
  if (others.length === 0) return 'seeds: this member is the only seed'
  return `${NO_RESPONSE_MESSAGE}, they are tried again: ${seedErrors(others)}`
}
