/**
 * Receivers assume that an event that arrives by gossip is recent. That is false for a member that
 * is alone, whose events stay queued until it has a peer. Its first queued event is therefore
 * flagged after a while, which makes receivers ask the sender for the event's age.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import { withWaitedFlag } from '../../wire/messages/user-events.ts'
import type { GossipContext } from '../context.ts'

/** Most joins take less time, and their events cause no polls. */
const MAX_WAIT_MS = 2_000
/** The key of the first waiting event in the broadcast queue. Other events have no key. */
const KEY = 0

export class WaitingEvent implements TimedComponent {
  wakeAt = Number.POSITIVE_INFINITY
  readonly #context: GossipContext

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** Queues an event of this process if it is the first one that must wait. */
  add(message: Uint8Array): boolean {
    const { broadcasts, members, clock } = this.#context
    if (members.aliveCount > 1 || broadcasts.events.has(KEY)) return false
    broadcasts.add('events', message, KEY)
    this.wakeAt = clock.now + MAX_WAIT_MS
    return true
  }

  wake(): void {
    const { broadcasts, members, clock } = this.#context
    if (clock.now < this.wakeAt) return
    this.wakeAt = Number.POSITIVE_INFINITY
    const message = broadcasts.events.message(KEY)
    if (message === undefined || members.aliveCount > 1) return
    const flagged = withWaitedFlag(message)
    if (broadcasts.fits(flagged.length)) broadcasts.add('events', flagged, KEY)
  }
}
