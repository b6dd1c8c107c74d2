/**
 * Chooses the advertised address if the options name none: the source address of this host's route
 * to the seeds. Without a seed, it is the first of these:
 *
 *     1  private, of the default route       4  public, of another interface
 *     2  private, of another interface       5  link-local
 *     3  public, of the default route        6  loopback, until there is another one
 *
 * The default route may lead to a network that no other member can reach, and in which every host
 * has the same address: in Docker Swarm next to the overlay network, or for virtual machines behind
 * NAT. Private addresses come first, as in Serf, since gossip is unencrypted by default.
 * Host-internal bridges such as docker0 are ignored.
 */
import { isIPv6 } from 'node:net'
import { EMPTY } from '../../src/util/bytes.ts'
import { parseIp } from '../../src/wire/address.ts'
import { type Networks, type Scope, scopeOf } from '../../src/wire/networks.ts'
import type { Interfaces } from './interfaces.ts'

export type Family = 'IPv4' | 'IPv6'

/** This host's network configuration. Tests substitute their own. */
export interface Machine {
  interfaces: Interfaces
  /** Why the system does not list the interfaces; undefined where it does. */
  unlisted?: string | undefined
  /**
   * The source address of packets to `peer`, or to the internet without one. Undefined
   * without a route.
   */
  routed(family: Family, peer?: string): string | undefined
  /** All addresses of a host name. Rejects with the resolver's error. */
  resolve(host: string): Promise<string[]>
  /** Whether an interface is a bridge inside this machine. */
  isInternal?(name: string): boolean
  /** Whether an interface of this name exists, also without an address. */
  isInterface?(name: string): boolean
  /** Whether this system supports IPv6. */
  hasIpv6?(): Promise<boolean>
  /** The stable address that corresponds to a temporary one; any other address unchanged. */
  stable?(ip: string): string
}

export interface ChosenAddress {
  ip: string
  /** Why it was chosen; empty if the options name it. */
  reason: string
  /**
   * Whether it is a stand-in until the network is up, the interface has an address, or the host
   * name resolves.
   */
  isProvisional?: boolean
}

/** The addresses to choose from. */
export interface AddressCriteria {
  /** The preferred one first. */
  families: readonly Family[]
  allowed: Networks
  /** IP addresses of seeds and other members. The first one with a usable route decides. */
  peers: readonly string[]
}

export const LOOPBACK = '127.0.0.1'

export function unzoned(ip: string): string {
  return ip.split('%')[0]
}

export function chooseAddress(wanted: AddressCriteria, machine: Machine): ChosenAddress {
  for (const peer of wanted.peers) {
    const ip = addressFor(peer, wanted, machine)
    if (ip !== undefined) return { ip, reason: `the address for packets to ${peer}` }
  }
  return addressWithoutPeer(wanted, machine)
}

/**
 * The address that a peer can reach; undefined if the route to it has no source that other hosts
 * can reach.
 */
export function addressFor(
  peer: string,
  { families, allowed }: Omit<AddressCriteria, 'peers'>,
  machine: Machine,
): string | undefined {
  const family = isIPv6(peer) ? 'IPv6' : 'IPv4'
  const source = families.includes(family) ? unzoned(machine.routed(family, peer) ?? '') : ''
  const name = interfaceOf(source, machine.interfaces)
  if (source === '' || (name !== undefined && machine.isInternal?.(name))) return undefined
  // A seed may be a floating IP of this host. Its interface also has a stable address.
  const isOwn = source === unzoned(peer) && name !== undefined
  const ip = isOwn ? mainAddress(family, machine.interfaces[name]) : source
  const isOfUse = ['private', 'public'].includes(scopeOf(ip)) && allowed.allows(parseIp(ip) ?? EMPTY)
  return isOfUse ? (machine.stable?.(ip) ?? ip) : undefined
}

/** The name of the interface that has an address. */
export function interfaceOf(ip: string, interfaces: Interfaces): string | undefined {
  const found = Object.entries(interfaces).find(([, infos]) =>
    infos?.some(({ address }) => unzoned(address) === ip),
  )
  return found?.[0]
}

/** The first address of an interface that belongs to a subnet, which a floating IP does not. */
function mainAddress(family: Family, infos: Interfaces[string] = []): string {
  const own = infos.filter(
    (info) => info.family === family && !info.internal && scopeOf(info.address) !== 'link',
  )
  const [first] = own.toSorted((a, b) => Number(isSingle(a.cidr)) - Number(isSingle(b.cidr)))
  return first?.address ?? ''
}

function isSingle(cidr: string | null): boolean {
  return cidr !== null && (cidr.endsWith('/32') || cidr.endsWith('/128'))
}

/** Scopes of addresses that other machines can reach, the preferred one first. */
const SCOPES: readonly Scope[] = ['private', 'public', 'link']

interface Candidate {
  ip: string
  /** Name of the interface; empty for an address of the default route. */
  name: string
  isRouted: boolean
}

function addressWithoutPeer({ families, allowed }: AddressCriteria, machine: Machine): ChosenAddress {
  const { interfaces, isInternal = () => false, stable = (ip) => ip } = machine
  const routes = families.map((family) => machine.routed(family)).filter((ip) => ip !== undefined)
  const routed = routes.map((ip) => ({ ip: stable(unzoned(ip)), name: '', isRouted: true }))
  const others = Object.entries(interfaces).flatMap(([name, infos]) =>
    (infos ?? [])
      // Many machines may have the same address on their loopback interface, as behind a
      // load balancer.
      .filter(({ internal }) => !internal && !isInternal(name))
      .map(({ address }) => ({ ip: stable(unzoned(address)), name, isRouted: false })),
  )
  const candidates: Candidate[] = [...routed, ...others].filter(({ ip }) =>
    allowed.allows(parseIp(ip) ?? EMPTY),
  )
  for (const scope of SCOPES) {
    for (const isRouted of [true, false]) {
      for (const family of families) {
        const found = candidates.find(
          (one) =>
            one.isRouted === isRouted && isIPv6(one.ip) === (family === 'IPv6') && scopeOf(one.ip) === scope,
        )
        if (found !== undefined) return { ip: found.ip, reason: reasonOf(found, scope) }
      }
    }
  }
  const other = families.includes('IPv6') ? 'address' : 'IPv4 address'
  const which = allowed.isEmpty ? '' : ' that cidrsAllowed covers'
  return {
    ip: LOOPBACK,
    reason: `bound to all addresses, but this host has no other ${other}${which} than loopback`,
    isProvisional: true,
  }
}

function reasonOf({ name, isRouted }: Candidate, scope: Scope): string {
  if (isRouted) return 'the address of the default route'
  const kind = scope === 'private' ? 'the first private address' : 'the first address'
  return `bound to all addresses; ${kind} of this host, on ${name}`
}
