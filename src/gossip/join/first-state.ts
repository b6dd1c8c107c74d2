/**
 * Fetches a first state from a peer that lists this member, although no join has brought one. That
 * happens to a seed that restarts at once, or to a member whose seeds are down. Until the next periodic
 * push/pull of a peer, it would ignore all queries of Serf agents, which confirm none.
 *
 * The fetch waits while a seed has this member's state and has not responded. The peer may then know this
 * member from that join, and only the seed's response shows exactly which events and queries are old.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import type { GossipContext } from '../context.ts'
import type { Contacts } from '../events/user-events.ts'

export interface StateSources extends Contacts {
  hasState(): boolean
  /** Whether a seed has this member's state, and its response is not merged yet. */
  awaitsSeed(): boolean
}

export class FirstStateFetch implements TimedComponent {
  readonly #context: GossipContext
  readonly #sources: StateSources
  #peer: { name: Uint8Array; ip: string; port: number } | undefined
  #nextFetchAt = 0

  constructor(context: GossipContext, sources: StateSources) {
    this.#context = context
    this.#sources = sources
  }

  /** A member with peers retries its seeds less often, so one that is still trying them waits for a query. */
  onPing(name: Uint8Array, ip: string, port: number): void {
    if (!this.#sources.isJoining()) this.fetchFrom(name, ip, port)
  }

  fetchFrom(name: Uint8Array, ip: string, port: number): void {
    if (this.#sources.hasState() || this.#context.clock.now < this.#nextFetchAt) return
    this.#peer = { name, ip, port }
  }

  get wakeAt(): number {
    const isDue = this.#peer !== undefined && !this.#sources.awaitsSeed()
    return isDue ? this.#context.clock.now : Number.POSITIVE_INFINITY
  }

  wake(): void {
    const { clock, self, settings } = this.#context
    const peer = this.#peer
    if (peer === undefined || this.#sources.awaitsSeed()) return
    this.#peer = undefined
    if (this.#sources.hasState() || self.phase !== 'alive') return
    this.#nextFetchAt = clock.now + settings.probeInterval
    this.#sources.meet(peer.name, peer.ip, peer.port)
  }
}
