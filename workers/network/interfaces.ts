/**
 * The network interfaces of this machine, with their addresses. Bridges that reach no other
 * machine are recognised.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { formatIp, parseIp } from '../../src/wire/address.ts'

export type Interfaces = ReturnType<typeof networkInterfaces>

/** The directory in which Linux describes its interfaces. */
const SYSFS_NET_DIRECTORY = '/sys/class/net'

/** Interfaces that are up and have addresses. Empty if the system does not list them. */
export function interfacesWithAddresses(): Interfaces {
  try {
    return networkInterfaces()
  } catch {
    return {}
  }
}

/** The IPv6 zone of an interface: its name, or its index on Windows, which accepts no name. */
export function zoneOfInterface(name: string, interfaces: Interfaces): string {
  if (process.platform !== 'win32') return name
  // Only link-local addresses have the index.
  return String(interfaces[name]?.find(({ scopeid }) => scopeid)?.scopeid ?? 0)
}

/** Why the system does not list its interfaces, with advice; undefined if it does. */
export function whyUnlisted(): string | undefined {
  try {
    networkInterfaces()
    return undefined
  } catch {
    return UNLISTED_MESSAGE
  }
}

const UNLISTED_MESSAGE =
  'the system does not let this process list its interfaces. In a systemd unit, RestrictAddressFamilies needs AF_NETLINK for that'

/**
 * Whether an interface of this name exists, also without an address. Systems other than Linux list
 * only interfaces with an address.
 */
export function isInterface(name: string, directory = SYSFS_NET_DIRECTORY): boolean {
  return (
    isPlainName(name) && (interfacesWithAddresses()[name] !== undefined || existsSync(join(directory, name)))
  )
}

/**
 * Names of bridges of container engines and hypervisors, for systems that do not describe
 * their interfaces.
 */
const INTERNAL_NAMES =
  /^(docker\d+|br-[0-9a-f]{12}|virbr\d+|cni\d+|podman\d+|lxcbr\d+|lxdbr\d+|vboxnet\d+|vmnet\d+|bridge1\d\d)$|^vEthernet \((WSL|Default Switch|nat)/

/**
 * Whether an interface is a host-internal bridge such as docker0, which connects only containers
 * and virtual machines. Other hosts cannot reach its address, and often have a bridge with the same
 * one.
 */
export function isInternalBridge(name: string, directory = SYSFS_NET_DIRECTORY): boolean {
  if (!isPlainName(name) || !existsSync(join(directory, name))) return INTERNAL_NAMES.test(name)
  if (!existsSync(join(directory, name, 'bridge'))) return /^(vboxnet|vmnet)\d+$/.test(name)
  return !entries(join(directory, name, 'brif')).some((port) => reachesOut(port, directory))
}

/**
 * Whether a port of a bridge is a network device, or built on one, such as a VLAN, a bond
 * or a tunnel.
 */
function reachesOut(port: string, directory: string): boolean {
  if (existsSync(join(directory, port, 'device'))) return true
  return entries(join(directory, port)).some((entry) => entry.startsWith('lower_'))
}

function entries(directory: string): string[] {
  try {
    return readdirSync(directory)
  } catch {
    return []
  }
}

/** Names may come from options, and become part of a path. */
function isPlainName(name: string): boolean {
  return name !== '' && !name.includes('/') && !name.startsWith('.')
}

/**
 * Where Linux lists its IPv6 addresses: address, index, length of the prefix, scope and flags in
 * hexadecimal, and the interface.
 */
const IPV6_FILE = '/proc/net/if_inet6'
const TEMPORARY_FLAG = 0x01
/** Temporary, failed the check for duplicates, deprecated, or still being checked. */
const UNSTABLE_FLAGS = TEMPORARY_FLAG | 0x08 | 0x20 | 0x40
/** Hexadecimal digits of the network in an address. */
const NETWORK_DIGITS = 16

/**
 * For a temporary IPv6 address (RFC 8981), the stable address in the same network; any other
 * address unchanged. Systems prefer temporary addresses as the source, and replace them daily. Only
 * Linux reveals which is which.
 */
export function stableAddress(ip: string, file = IPV6_FILE): string {
  const bytes = ip.includes(':') ? parseIp(ip) : undefined
  if (bytes === undefined) return ip
  const wanted = Buffer.from(bytes).toString('hex')
  const rows = linesOf(file).map((line) => line.trim().split(/ +/))
  const has = (flags: string, flag: number) => (Number.parseInt(flags, 16) & flag) !== 0
  const own = rows.find(([address]) => address === wanted)
  if (own === undefined || !has(own[4], TEMPORARY_FLAG)) return ip
  const network = wanted.slice(0, NETWORK_DIGITS)
  const stable = rows.find(
    ([address, , , , flags, name]) =>
      name === own[5] && address.startsWith(network) && !has(flags, UNSTABLE_FLAGS),
  )
  return stable === undefined ? ip : formatIp(Buffer.from(stable[0], 'hex'))
}

function linesOf(file: string): string[] {
  try {
    return readFileSync(file, 'utf8').split('\n')
  } catch {
    return []
  }
}
