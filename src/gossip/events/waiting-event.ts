/**
 * A receiver takes the next event of a sequence for recent if gossip brings it. The events of a
 * member that is alone stay queued until it has a peer, though. So the first of them is marked once
 * it has waited, and receivers ask the sender for its age.
 */
import type { TimedPart } from '../../mail/actor.ts'
import { markAsWaited } from '../../wire/messages/user-events.ts'
import type { GossipContext } from '../context.ts'

/** Most joins take less time, and their events cause no polls. */
const MAX_WAIT_MS = 2_000
/** Its key in the queue. Other events have none. */
const KEY = 0

export class WaitingEvent implements TimedPart {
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
    const marked = markAsWaited(message)
    if (broadcasts.fits(marked.length)) broadcasts.add('events', marked, KEY)
  }
}
