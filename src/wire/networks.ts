/**
 * Networks in CIDR notation: those that members may come from, and the special-purpose ranges of
 * RFC 6890.
 */
import { decimal, isMapped, parseIp } from './address.ts'

const MAPPED_PREFIX_BYTES = 12

/** The option `cidrsAllowed`. */
export class Networks {
  readonly #networks: readonly Cidr[]

  /** Skips invalid networks. Options have been validated by then. */
  constructor(texts: readonly string[]) {
    this.#networks = networks(...texts)
  }

  get isEmpty(): boolean {
    return this.#networks.length === 0
  }

  /**
   * Whether the address from `start` to `end` lies in one of the networks. An empty list
   * allows all addresses.
   */
  allows(bytes: Uint8Array, start = 0, end = bytes.length): boolean {
    if (this.isEmpty) return true
    const isV4Inside = end - start === 16 && isMapped(bytes, start)
    return isCovered(this.#networks, bytes, isV4Inside ? start + MAPPED_PREFIX_BYTES : start, end)
  }
}

export function isNetwork(text: string): boolean {
  return parseCidr(text) !== undefined
}

/**
 * From where an address is reachable: nowhere, this host, this link, private networks, or
 * everywhere.
 */
export type Scope = 'none' | 'host' | 'link' | 'private' | 'public'

const SCOPES: readonly (readonly [Scope, readonly Cidr[]])[] = [
  ['none', networks('0.0.0.0/8', '224.0.0.0/4', '255.255.255.255/32', '::/128', 'ff00::/8')],
  ['host', networks('127.0.0.0/8', '::1/128')],
  ['link', networks('169.254.0.0/16', 'fe80::/10')],
  [
    'private',
    networks(
      ...['10.0.0.0/8', '100.64.0.0/10', '172.16.0.0/12', '192.168.0.0/16', '198.18.0.0/15', '240.0.0.0/4'],
      // Reserved for protocols and documentation.
      ...['192.0.0.0/24', '192.0.2.0/24', '198.51.100.0/24', '203.0.113.0/24'],
      ...['fc00::/7', '100::/64', '2001:2::/48', '2001:10::/28', '2001:db8::/32'],
    ),
  ],
]

function networks(...texts: string[]): Cidr[] {
  return texts.map(parseCidr).filter((network) => network !== undefined)
}

/** The scope of an IP address; `none` for any other string. */
export function scopeOf(ip: string): Scope {
  const bytes = parseIp(ip)
  if (bytes === undefined) return 'none'
  return SCOPES.find(([, covered]) => isCovered(covered, bytes))?.[0] ?? 'public'
}

/** Whether only this machine can reach an address. */
export function isLoopback(ip: string): boolean {
  return scopeOf(ip) === 'host'
}

/**
 * IPv4 networks have 4 bytes and contain only IPv4 addresses, IPv6 networks 16 and only
 * IPv6 addresses.
 */
export interface Cidr {
  bytes: Uint8Array
  /** Length of the prefix. */
  bits: number
}

const MAPPED_BITS = 96

/**
 * Parses `10.0.0.0/8` or `fd00::/8`; undefined if invalid. An IPv4-mapped network becomes an IPv4
 * network.
 */
export function parseCidr(text: string): Cidr | undefined {
  const [address, lengthText, ...more] = text.trim().split('/')
  if (lengthText === undefined || more.length > 0 || address.includes('%')) return undefined
  const bytes = parseIp(address)
  if (bytes === undefined) return undefined
  const isMappedForm = bytes.length === 4 && address.includes(':')
  const bits = decimal(lengthText, 128) - (isMappedForm ? MAPPED_BITS : 0)
  return bits >= 0 && bits <= 8 * bytes.length ? { bytes, bits } : undefined
}

/** Whether the address from `start` to `end` lies in one of the networks. */
export function isCovered(
  networks: readonly Cidr[],
  bytes: Uint8Array,
  start = 0,
  end = bytes.length,
): boolean {
  return networks.some((network) => covers(network, bytes, start, end))
}

function covers({ bytes: network, bits }: Cidr, bytes: Uint8Array, start: number, end: number): boolean {
  if (network.length !== end - start) return false
  const whole = bits >> 3
  for (let i = 0; i < whole; i++) if (network[i] !== bytes[start + i]) return false
  const rest = bits & 7
  return rest === 0 || (network[whole] ^ bytes[start + whole]) >> (8 - rest) === 0
}

/** Whether both are IPv6 addresses with the same /64 prefix. */
export function isSameIpv6Network(one: string, other: string): boolean {
  const [a, b] = [parseIp(one), parseIp(other)]
  return a?.length === 16 && b?.length === 16 && a.subarray(0, 8).every((byte, i) => byte === b[i])
}
