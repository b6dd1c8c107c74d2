/** Every five seconds: drops expired entries, samples the queues, and checks watch connections. */
import type { GossipContext } from './context.ts'
import type { Watchers } from './failure/watchers.ts'
import type { RecentIntents } from './membership/intents.ts'
import type { Membership } from './membership/membership.ts'
import type { Reaper } from './membership/reaper.ts'

const INTERVAL_MS = 5_000

export class Housekeeping {
  readonly #context: GossipContext
  readonly #reaper: Reaper
  readonly #intents: RecentIntents
  readonly #membership: Membership
  readonly #watchers: Watchers
  wakeAt = Number.POSITIVE_INFINITY

  constructor(
    context: GossipContext,
    reaper: Reaper,
    intents: RecentIntents,
    membership: Membership,
    watchers: Watchers,
  ) {
    this.#context = context
    this.#reaper = reaper
    this.#intents = intents
    this.#membership = membership
    this.#watchers = watchers
  }

  begin(): void {
    this.wakeAt = this.#context.clock.now + INTERVAL_MS
  }

  wake(): void {
    const { clock, settings, broadcasts } = this.#context
    if (clock.now < this.wakeAt) return
    this.wakeAt = clock.now + INTERVAL_MS
    this.#membership.corrections.dropOld()
    this.#reaper.forgetDead()
    this.#watchers.warnOfRewrittenSource()
    broadcasts.sampleDepths()
    this.#intents.dropBefore(clock.now - settings.recentIntentTimeout)
  }
}
