/**
 * Applies the options `cidrsAllowed` and `requireNodeNames` to packets. It also rate-limits acks to
 * addresses other than the source of the ping.
 */

import type { Clock } from '../mail/actor.ts'
import { TokenBucket } from '../util/rate-limits.ts'
import { parseIp } from '../wire/address.ts'
import { Networks } from '../wire/networks.ts'

/**
 * The burst and the per-second rate of acks to other addresses. A node is pinged about once per
 * probe interval, whatever the size of the cluster.
 */
export const MAX_REDIRECTED_ACKS = 256

export class PacketFilter {
  readonly #clock: Clock
  readonly #networks: Networks | undefined
  readonly #requiresNames: boolean
  readonly #acksElsewhere = new TokenBucket(MAX_REDIRECTED_ACKS, MAX_REDIRECTED_ACKS)
  /** Caches the last result of `acceptsAliveFrom`. A burst comes from few addresses. */
  #ip = ''
  #isAllowed = false

  constructor(settings: { cidrsAllowed: readonly string[]; requireNodeNames: boolean }, clock: Clock) {
    this.#clock = clock
    this.#networks = settings.cidrsAllowed.length > 0 ? new Networks(settings.cidrsAllowed) : undefined
    this.#requiresNames = settings.requireNodeNames
  }

  /** Whether alive messages from this address are accepted. */
  acceptsAliveFrom(ip: string): boolean {
    if (this.#networks === undefined) return true
    if (ip !== this.#ip) {
      const bytes = parseIp(ip)
      this.#ip = ip
      this.#isAllowed = bytes !== undefined && this.#networks.allows(bytes)
    }
    return this.#isAllowed
  }

  /** Whether packets may be sent to a node with this name. */
  maySendTo(name: Uint8Array): boolean {
    return name.length > 0 || !this.#requiresNames
  }

  /**
   * Whether an ack may go to an address that the ping names but did not come from. Members behind a
   * NAT need this. A forged ping can name any address, so the rate limit protects other hosts from
   * reflected acks.
   */
  mayAckElsewhere(): boolean {
    return this.#acksElsewhere.take(this.#clock.now)
  }
}
