/**
 * Decides which queries an earlier process of this member may have handled. A snapshot has the last
 * Lamport time of that process. Without one, this process learns it from its peers:
 *
 *     no state --- a peer's state ---> learning --- a query that is not in doubt ---> settled
 *
 * Without a state, every query is in doubt. The first peer may have just started too, so the doubt
 * then grows with the clock of each state, and with the queries of members that are not listed. Once
 * settled it no longer grows, or a handled query could come into doubt, and be confirmed.
 */
import type { QueryCursor } from '../../wire/messages/queries.ts'
import type { GossipContext } from '../context.ts'
import { hasLinks } from '../table/link-support.ts'

/** What is known about earlier processes after a peer's state was merged. */
export interface PeerQueries {
  /** The peer's query clock. */
  readonly queryTime: number
  /** The state has this member's name, with any status. */
  readonly hasOwnName: boolean
  /** That of this process's stamp. It rises when an earlier process is detected. */
  readonly since: number
}

export class QueryDoubts {
  readonly #context: GossipContext
  #phase: 'no state' | 'learning' | 'settled' = 'no state'
  #since = 1
  #lastTime = Number.NEGATIVE_INFINITY
  /** A Serf agent confirms no query, so a doubt loses it. That needs a sign of an earlier process. */
  #lastTimeOfAgents = Number.NEGATIVE_INFINITY

  constructor(context: GossipContext) {
    this.#context = context
  }

  get hasState(): boolean {
    return this.#phase !== 'no state'
  }

  /** The earlier process has recorded its last Lamport time. */
  continueAfter(lastTime: number): void {
    this.#phase = 'settled'
    this.#lastTime = lastTime
    this.#lastTimeOfAgents = lastTime
  }

  onState({ queryTime, hasOwnName, since }: PeerQueries): void {
    if (this.#phase === 'settled') return
    // In a later state, the name can be that of this process.
    const showsRestart = since > this.#since || (this.#phase === 'no state' && hasOwnName)
    this.#phase = 'learning'
    this.#since = since
    this.#lastTime = Math.max(this.#lastTime, queryTime - 1)
    if (showsRestart) this.#lastTimeOfAgents = Math.max(this.#lastTimeOfAgents, queryTime - 1)
  }

  /** Notes the query of another member, and returns whether no earlier process can have handled it. */
  admit({ lamportTime, bytes, sourceStart, sourceEnd }: QueryCursor): boolean {
    if (this.#phase === 'no state') return false
    const { members } = this.#context
    const origin = members.find(bytes, sourceStart, sourceEnd)
    if (origin < 0 && this.#phase === 'learning') this.#lastTime = Math.max(this.#lastTime, lamportTime)
    const isAgent = origin >= 0 && !hasLinks(members, origin)
    if (lamportTime <= (isAgent ? this.#lastTimeOfAgents : this.#lastTime)) return false
    this.#phase = 'settled'
    return true
  }
}
