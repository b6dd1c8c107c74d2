/** Converts IP addresses between bytes and text, and parses all user-supplied addresses. */

const MAPPED_PREFIX = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255]

/** Whether the 16 bytes at `start` are an IPv4-mapped IPv6 address. */
export function isMapped(bytes: Uint8Array, start = 0): boolean {
  return MAPPED_PREFIX.every((byte, i) => bytes[start + i] === byte)
}

/**
 * Formats a 4- or 16-byte address as in RFC 5952; empty for other lengths. An IPv4-mapped address
 * is written as IPv4.
 */
export function formatIp(bytes: Uint8Array, start = 0, end = bytes.length): string {
  const length = end - start
  if (length === 4) return `${bytes[start]}.${bytes[start + 1]}.${bytes[start + 2]}.${bytes[start + 3]}`
  if (length !== 16) return ''
  if (isMapped(bytes, start)) return formatIp(bytes, start + 12, end)
  const groups = Array.from({ length: 8 }, (_, i) => (bytes[start + 2 * i] << 8) | bytes[start + 2 * i + 1])
  return compressed(groups)
}

/** Writes the first longest run of zero groups, if there are at least two, as `::`. */
function compressed(groups: number[]): string {
  let best = { at: -1, length: 1 }
  for (let at = 0; at < 8; at++) {
    let length = 0
    while (at + length < 8 && groups[at + length] === 0) length += 1
    if (length > best.length) best = { at, length }
  }
  const text = (part: number[]) => part.map((group) => group.toString(16)).join(':')
  if (best.at < 0) return text(groups)
  return `${text(groups.slice(0, best.at))}::${text(groups.slice(best.at + best.length))}`
}

/**
 * The 4 or 16 bytes of an IP address, without its zone; undefined if invalid. An IPv4-mapped
 * address has 4.
 */
export function parseIp(text: string): Uint8Array | undefined {
  if (!text.includes(':')) return parseIpv4(text)
  const [address] = text.split('%')
  const bytes = parseIpv6(address)
  if (bytes === undefined) return undefined
  return isMapped(bytes) ? bytes.slice(12) : bytes
}

function parseIpv4(text: string): Uint8Array | undefined {
  const parts = text.split('.')
  if (parts.length !== 4) return undefined
  const numbers = parts.map((part) => decimal(part, 255))
  return numbers.includes(-1) ? undefined : Uint8Array.from(numbers)
}

function parseIpv6(text: string): Uint8Array | undefined {
  const halves = text.split('::')
  if (halves.length > 2) return undefined
  const [head, tail] = halves.map(groupsOf)
  if (head === undefined || (halves.length === 2 && tail === undefined)) return undefined
  const missing = 8 - head.length - (tail?.length ?? 0)
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined
  const groups = [...head, ...new Array<number>(missing).fill(0), ...(tail ?? [])]
  return Uint8Array.from(groups.flatMap((group) => [group >> 8, group & 255]))
}

/**
 * The groups on one side of `::`; undefined if one is invalid. An IPv4 address at the end
 * counts as two.
 */
function groupsOf(text: string): number[] | undefined {
  if (text === '') return []
  const groups: number[] = []
  const parts = text.split(':')
  for (const [i, part] of parts.entries()) {
    const dotted = i === parts.length - 1 && part.includes('.') ? parseIpv4(part) : undefined
    if (dotted !== undefined) groups.push((dotted[0] << 8) | dotted[1], (dotted[2] << 8) | dotted[3])
    else if (isHexGroup(part)) groups.push(Number.parseInt(part, 16))
    else return undefined
  }
  return groups
}

function isHexGroup(text: string): boolean {
  return (
    text.length >= 1 &&
    text.length <= 4 &&
    [...text].every((letter) => '0123456789abcdefABCDEF'.includes(letter))
  )
}

function isDigits(text: string): boolean {
  return text.length > 0 && [...text].every((letter) => letter >= '0' && letter <= '9')
}

/** A decimal number up to `max`, without sign, spaces or leading zeros; otherwise -1. */
export function decimal(text: string, max: number): number {
  if (!isDigits(text) || text.length > 5 || (text.length > 1 && text[0] === '0')) return -1
  return Number(text) <= max ? Number(text) : -1
}

/** An address as users write it: `[name/]host[:port]`. */
export interface ParsedAddress {
  /** Name of the member; empty if none is given. */
  nodeName: string
  /** An IP address without brackets, a host name, or the name of an interface. */
  host: string
  /** The canonical form of the host, with its zone, if it is an IP address; otherwise empty. */
  ip: string
  port: number | undefined
}

/**
 * Parses `[name/]host[:port]`; undefined if invalid. An IPv6 address with a port must be in
 * brackets. Incomplete IPv4 addresses are rejected, because the system would read `10.1` as
 * 10.0.0.1 and `010.0.0.1` as 8.0.0.1.
 */
export function parseAddress(text: string): ParsedAddress | undefined {
  const slash = text.indexOf('/')
  if (slash === 0) return undefined
  const nodeName = slash < 0 ? '' : text.slice(0, slash)
  const parts = hostAndPort(text.slice(slash + 1))
  if (parts === undefined) return undefined
  const [host, portText] = parts
  const ip = literalOf(host)
  const port = portText === undefined ? undefined : decimal(portText, 65_535)
  if (port === -1 || (ip === '' && !isHostName(host))) return undefined
  return { nodeName, host, ip, port }
}

/** Splits off the port and removes the brackets. Neither part is validated. */
function hostAndPort(text: string): readonly [host: string, port: string | undefined] | undefined {
  const close = text.lastIndexOf(']')
  if (text.startsWith('[')) {
    const rest = text.slice(close + 1)
    if (close < 0 || (rest !== '' && !rest.startsWith(':'))) return undefined
    return [text.slice(1, close), rest === '' ? undefined : rest.slice(1)]
  }
  const colon = text.indexOf(':')
  if (colon < 0 || text.includes(':', colon + 1)) return [text, undefined]
  return [text.slice(0, colon), text.slice(colon + 1)]
}

/** The canonical form of an IP address, with its zone; empty for any other string. */
export function literalOf(host: string): string {
  const percent = host.indexOf('%')
  const bytes = parseIp(percent < 0 ? host : host.slice(0, percent))
  if (bytes === undefined) return ''
  if (percent < 0) return formatIp(bytes)
  const zone = host.slice(percent + 1)
  return bytes.length === 16 && zone.split('.').every(isLabel) ? `${formatIp(bytes)}%${zone}` : ''
}

/** `a.b.c.d:port` or `[v6]:port`. */
export function formatAddress(ip: string, port: number): string {
  return ip.includes(':') ? `[${ip}]:${port}` : `${ip}:${port}`
}

const MAX_HOST_CHARS = 253
const MAX_LABEL_CHARS = 63
const LABEL_CHARS = '0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_@'

function isHostName(host: string): boolean {
  const labels = (host.endsWith('.') ? host.slice(0, -1) : host).split('.')
  // The system reads a host as an address only if it starts with a digit. eth0.100 is a VLAN
  // interface.
  const isNumeric = isDigits(host[0] ?? '') && isDigits(labels[labels.length - 1])
  return host.length <= MAX_HOST_CHARS && labels.every(isLabel) && !isNumeric
}

/**
 * Whether this is a valid label of a host name or zone. Non-ASCII letters are left to the resolver.
 */
function isLabel(label: string): boolean {
  return (
    label.length >= 1 &&
    label.length <= MAX_LABEL_CHARS &&
    [...label].every((letter) => letter > '\u{9f}' || LABEL_CHARS.includes(letter))
  )
}

const DOT = 46
const COLON = 58
const ZERO = 48
const NINE = 57
const FIRST_MULTICAST = 224
const LAST_MULTICAST = 239

/**
 * Whether `ip`, as formatted by `formatIp`, is a unicast address. Members and pings name addresses
 * for others to send to, so multicast and broadcast are rejected to prevent amplification. The
 * system itself rejects a subnet's broadcast address.
 */
export function isUnicast(ip: string): boolean {
  if (ip === '' || ip === '0.0.0.0' || ip === '255.255.255.255' || ip === '::') return false
  let first = 0
  for (let i = 0; i < ip.length; i++) {
    const char = ip.charCodeAt(i)
    if (char === DOT) return first < FIRST_MULTICAST || first > LAST_MULTICAST
    if (char < ZERO || char > NINE) break
    first = first * 10 + char - ZERO
  }
  // Multicast is ff00::/8, which needs four digits in the first group: `ff::` starts with 00ff.
  return !(ip.startsWith('ff') && ip.charCodeAt(4) === COLON)
}
