/**
 * Asks other members about a suspicion of this node that nobody confirms or refutes. This node may have
 * missed the dead message, and members that have applied that message send no more confirmations. The
 * suspicion would then last until its maximum timeout. `corrections.ts` responds.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import type { GossipContext } from '../context.ts'
import type { Announcer } from '../membership/announcer.ts'
import type { SuspicionTimers } from '../membership/suspicion.ts'

/** Probe intervals before the first request, in which a live member refutes, and between two. */
const WAIT_INTERVALS = 2
/** The oldest suspicions come first. */
const MAX_REQUESTS_PER_ROUND = 8

export class LoneSuspicions implements TimedComponent {
  readonly #context: GossipContext
  readonly #announcer: Announcer
  readonly #suspicions: SuspicionTimers
  readonly #waitMs: number
  #askedAt = Number.NEGATIVE_INFINITY

  constructor(context: GossipContext, announcer: Announcer, suspicions: SuspicionTimers) {
    this.#context = context
    this.#announcer = announcer
    this.#suspicions = suspicions
    this.#waitMs = WAIT_INTERVALS * context.settings.probeInterval || Number.POSITIVE_INFINITY
  }

  get wakeAt(): number {
    return Math.max(this.#askedAt, this.#suspicions.oldestStartedAt) + this.#waitMs
  }

  wake(): void {
    const { clock, self, stress } = this.#context
    if (clock.now < this.wakeAt) return
    this.#askedAt = clock.now
    if (stress.skipsLoneRequests) return
    const rows = this.#suspicions.unconfirmedOf(self.key, this.#waitMs, clock.now)
    for (const row of rows.slice(0, MAX_REQUESTS_PER_ROUND)) {
      // A suspicion that came from a push/pull is not gossiped, so the suspect must be told directly.
      if (this.#suspicions.isHearsay(row)) this.#announcer.sendOwnState(row)
      this.#announcer.askAbout(row)
    }
  }
}
