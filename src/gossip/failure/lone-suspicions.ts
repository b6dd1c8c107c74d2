/**
 * Asks other members about the suspects of this node that they neither confirm nor refute. This node
 * may have missed the dead message, and members that have applied it confirm nothing any more. The
 * suspicion would then take its longest time. `corrections.ts` responds.
 */
import type { TimedPart } from '../../mail/actor.ts'
import type { GossipContext } from '../context.ts'
import type { Announcer } from '../membership/announcer.ts'
import type { SuspicionTimers } from '../membership/suspicion.ts'

/** Probe intervals before the first request, in which a live member refutes, and between two. */
const WAIT_INTERVALS = 2
/** The oldest suspicions come first. */
const MAX_REQUESTS_PER_ROUND = 8

export class LoneSuspicions implements TimedPart {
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
    const { clock, self, broadcasts, lateness } = this.#context
    if (clock.now < this.wakeAt) return
    this.#askedAt = clock.now
    // Under stress, the refutations are probably just slow.
    if (broadcasts.churn.isBurst || lateness.slackMs > 0) return
    const rows = this.#suspicions.unconfirmedOf(self.key, this.#waitMs, clock.now)
    for (const row of rows.slice(0, MAX_REQUESTS_PER_ROUND)) {
      // No gossip tells a member that a state lists it as down.
      if (this.#suspicions.isHearsay(row)) this.#announcer.sendOwnState(row)
      this.#announcer.askAbout(row)
    }
  }
}
