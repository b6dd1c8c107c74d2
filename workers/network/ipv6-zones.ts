/**
 * Zones of link-local IPv6 addresses, such as `%eth0`. Such an address is valid on one link only,
 * and messages carry no zone. The zone is therefore stripped from incoming addresses and added to
 * outgoing ones. It is that of the bound address, or else the one with which the address was last
 * seen.
 */
import { BoundedMap } from '../../src/util/bounded-map.ts'

const LINK_LOCAL = 'fe80:'
/** Beyond this, the oldest is evicted. */
const MAX_ADDRESSES = 1_024

export class Ipv6Zones {
  #bound = ''
  readonly #seen = new BoundedMap<string, string>(MAX_ADDRESSES)
  /** The last zone, for addresses that were never seen. Most machines have one link only. */
  #last = ''

  /** Sets the bound address, which may have a zone. */
  bind(ip: string): void {
    this.#bound = zoneOf(ip)
  }

  /** The address without its zone, which is kept. */
  strip(ip: string): string {
    if (!ip.startsWith(LINK_LOCAL)) return ip
    const zone = zoneOf(ip)
    if (zone === '') return ip
    const bare = ip.slice(0, ip.length - zone.length - 1)
    if (this.#bound === '') this.#remember(bare, zone)
    return bare
  }

  /** The address with the zone that is needed to send to it. */
  add(ip: string): string {
    if (!ip.startsWith(LINK_LOCAL)) return ip
    const zone = zoneOf(ip)
    if (zone !== '') {
      this.strip(ip)
      return ip
    }
    const found = this.#bound || this.#seen.get(ip) || this.#last
    return found === '' ? ip : `${ip}%${found}`
  }

  #remember(bare: string, zone: string): void {
    this.#last = zone
    this.#seen.set(bare, zone)
  }
}

function zoneOf(ip: string): string {
  const percent = ip.indexOf('%')
  return percent < 0 ? '' : ip.slice(percent + 1)
}
