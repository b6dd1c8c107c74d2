/**
 * Passes recent changes of tags on to a peer whose digest differs. A push/pull would bring them too,
 * but not to a member whose TCP is blocked.
 *
 * This is only for large clusters at rest. In all others, `local-tags.ts` repeats a change for everybody.
 * The peer may lack something else, so each change is passed on only once.
 */
import { BoundedMap } from '../../util/bounded-map.ts'
import { isLargeCluster } from '../../util/stress.ts'
import type { GossipContext } from '../context.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'
import type { Announcer } from './announcer.ts'

/** In probe intervals. A younger change may still arrive by gossip. */
const MIN_AGE_INTERVALS = 2
const MAX_AGE_INTERVALS = 8
/** Beyond this, the oldest is forgotten. */
const MAX_CHANGES = 64

export class RecentTags {
  readonly #context: GossipContext
  readonly #announcer: Announcer
  /** By row, the oldest first. */
  readonly #changedAt = new BoundedMap<number, number>(MAX_CHANGES)

  constructor(context: GossipContext, announcer: Announcer) {
    this.#context = context
    this.#announcer = announcer
  }

  onChanged(row: number): void {
    const { members, clock } = this.#context
    if (isLargeCluster(members.aliveCount)) this.#changedAt.set(row, clock.now)
  }

  sendTo(peer: number): void {
    const { members, clock, settings } = this.#context
    const rows: number[] = []
    for (const [row, changedAt] of this.#changedAt) {
      const intervals = (clock.now - changedAt) / settings.probeInterval
      if (intervals < MIN_AGE_INTERVALS) break
      this.#changedAt.delete(row)
      const isAlive = members.isUsed(row) && members.state[row] === NODE_STATE.alive
      if (isAlive && row !== peer && intervals <= MAX_AGE_INTERVALS) rows.push(row)
    }
    if (rows.length > 0) this.#announcer.sendAllAlive(rows, peer)
  }
}
