/**
 * Decides which packets count and which nodes get an answer, by the options `cidrsAllowed` and
 * `requireNodeNames`. It also limits acks to addresses that the ping did not come from.
 */

import type { Clock } from '../actors/actor.ts'
import { TokenBucket } from '../util/rate-limits.ts'
import { parseIp } from '../wire/address.ts'
import { Networks } from '../wire/networks.ts'

/**
 * Acks to other addresses, at once and per second. Each member pings this node about once per probe
 * interval, however large the cluster is.
 */
export const MAX_REDIRECTED_ACKS = 256

export class PacketFilter {
  readonly #clock: Clock
  readonly #networks: Networks | undefined
  readonly #requiresNames: boolean
  readonly #acksElsewhere = new TokenBucket(MAX_REDIRECTED_ACKS, MAX_REDIRECTED_ACKS)
  /** The last answer of `acceptsAliveFrom`. The packets of a burst come from few addresses. */
  #ip = ''
  #isAllowed = false

  constructor(settings: { cidrsAllowed: readonly string[]; requireNodeNames: boolean }, clock: Clock) {
    this.#clock = clock
    this.#networks = settings.cidrsAllowed.length > 0 ? new Networks(settings.cidrsAllowed) : undefined
    this.#requiresNames = settings.requireNodeNames
  }

  /** Whether alive messages in packets from this address count. */
  acceptsAliveFrom(ip: string): boolean {
    if (this.#networks === undefined) return true
    if (ip !== this.#ip) {
      const bytes = parseIp(ip)
      this.#ip = ip
      this.#isAllowed = bytes !== undefined && this.#networks.allows(bytes)
    }
    return this.#isAllowed
  }

  /** Whether packets may go to a node that gives this name. */
  maySendTo(name: Uint8Array): boolean {
    return name.length > 0 || !this.#requiresNames
  }

  /**
   * Whether one more ack may go to an address that the ping names but did not come from. Members
   * behind a NAT need this. A forged ping can name any address, so the limit protects other
   * machines from the acks of this node.
   */
  mayAckElsewhere(): boolean {
    return this.#acksElsewhere.take(this.#clock.now)
  }
}
