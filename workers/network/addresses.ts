/**
 * Finds the addresses that a member binds and advertises. The options `bind` and `advertise` name
 * them by address, interface or host name. Without them `address-choice.ts` chooses one. An
 * unspecified address, such as 0.0.0.0, is never advertised.
 */
import { createSocket } from 'node:dgram'
import { isIP, isIPv6 } from 'node:net'
import { InvalidOption } from '../../src/errors/errors.ts'
import { isUnspecified } from '../../src/options/addresses.ts'
import { assertSelfAllowed } from '../../src/options/admission.ts'
import type { Settings } from '../../src/options/options.ts'
import { parseAddress } from '../../src/wire/address.ts'
import { isLoopback, Networks, scopeOf } from '../../src/wire/networks.ts'
import {
  type AddressCriteria,
  type ChosenAddress,
  chooseAddress,
  type Family,
  LOOPBACK,
  type Machine,
  unzoned,
} from './address-choice.ts'
import { Dns, familyOf } from './dns.ts'
import {
  type Interfaces,
  interfacesWithAddresses,
  isInterface,
  isInternalBridge,
  stableAddress,
  whyUnlisted,
  zoneOfInterface,
} from './interfaces.ts'
import { sourceFor } from './routes.ts'

export type { Machine } from './address-choice.ts'

/**
 * The real host. `dnsServers`, if any, replace the system's resolver. Host names are resolved for
 * sockets that are bound to `bindIp`.
 */
export function thisMachine(dnsServers: readonly string[] = [], bindIp = '::'): Machine {
  const dns = new Dns(dnsServers, familyOf(bindIp))
  return {
    interfaces: interfacesWithAddresses(),
    get unlisted() {
      return whyUnlisted()
    },
    routed: (family, peer = INTERNET_ADDRESSES[family]) => sourceFor(peer),
    resolve: async (host) => (await dns.find(host)).map(({ ip }) => ip),
    isInternal: isInternalBridge,
    isInterface,
    hasIpv6,
    stable: stableAddress,
  }
}

/**
 * The IP address to bind. Rejects with InvalidOption for a name that has no address of
 * this machine.
 */
export async function addressToBind(
  { bindIp, dnsServers }: Pick<Settings, 'bindIp' | 'dnsServers'>,
  machine: Machine = thisMachine(dnsServers),
): Promise<ChosenAddress> {
  const { interfaces, resolve } = machine
  const [address] = bindIp.split('%')
  if (bindIp === '::' && (await machine.hasIpv6?.()) === false)
    return { ip: '0.0.0.0', reason: 'this host has no IPv6' }
  if (isIP(address) !== 0) return { ip: bindIp, reason: '' }
  const infos = interfaces[bindIp]
  if (infos !== undefined) {
    const ips = infos.map(({ address }) => machine.stable?.(address) ?? address)
    // A link-local address needs its zone.
    const zone = zoneOfInterface(bindIp, interfaces)
    const [ip] = inOrder(ips).map((one) => (isLinkLocal(one) ? `${unzoned(one)}%${zone}` : one))
    if (ip !== undefined) return { ip, reason: `an address of the interface ${bindIp}` }
  }
  assertInterfacesListed('bind', bindIp, machine)
  if (infos === undefined && machine.isInterface?.(bindIp))
    return { ip: LOOPBACK, reason: `the interface ${bindIp} has no address yet`, isProvisional: true }
  const own = new Set(Object.values(interfaces).flatMap((one) => (one ?? []).map(({ address }) => address)))
  const found = await resolve(bindIp).catch(() => [])
  const [ip] = inOrder(found.filter((one) => own.has(one)))
  if (ip !== undefined) return { ip, reason: `an address of the host name ${bindIp}` }
  const bound =
    'an IP address, an interface of this host, or a host name that resolves to an address of this host'
  const but = found.length === 0 ? '' : `; it resolves to ${found.join(', ')}`
  throw new InvalidOption('bind', bindIp, bound + but)
}

/** Without the list of interfaces, a name cannot be told from an interface without an address. */
function assertInterfacesListed(option: 'bind' | 'advertise', name: string, { unlisted }: Machine): void {
  if (unlisted !== undefined) throw new InvalidOption(option, name, `an IP address here: ${unlisted}`)
}

/**
 * IPv4 first, then IPv6, then link-local addresses, and those that only this machine reaches last.
 */
function inOrder(ips: readonly string[]): string[] {
  const rank = (ip: string) => {
    const scope = scopeOf(unzoned(ip))
    return scope === 'host' ? 3 : scope === 'link' ? 2 : isIPv6(ip) ? 1 : 0
  }
  return ips.toSorted((a, b) => rank(a) - rank(b))
}

function isLinkLocal(ip: string): boolean {
  return ip.startsWith('fe80:')
}

export type AddressSettings = Pick<Settings, 'advertiseIp' | 'bindIp'> &
  Partial<Pick<Settings, 'dnsServers' | 'cidrsAllowed'>> & { rejoin?: Pick<Settings['rejoin'], 'seeds'> }

/**
 * The IP address to advertise. Each call resolves names again, and keeps `current` if it is still
 * one of their addresses. Rejects with InvalidOption for a name without an address. `peer` is the
 * last peer contacted; without one, the seeds with an IP address are used.
 */
export async function addressToAdvertise(
  { advertiseIp, bindIp, dnsServers = [], cidrsAllowed = [], rejoin }: AddressSettings,
  machine: Machine = thisMachine(dnsServers, bindIp),
  current = '',
  peer = '',
): Promise<ChosenAddress> {
  if (isIP(unzoned(advertiseIp)) !== 0) return { ip: unzoned(advertiseIp), reason: '' }
  if (advertiseIp === '' && !isUnspecified(bindIp)) return { ip: unzoned(bindIp), reason: '' }
  const seeds = (rejoin?.seeds ?? []).map((seed) => parseAddress(seed)?.ip ?? '')
  const peers = [peer, ...seeds].filter((ip) => ip !== '')
  const wanted = { ...criteriaOf({ bindIp, cidrsAllowed }), peers }
  if (advertiseIp === '' || advertiseIp === 'auto') return chooseAddress(wanted, machine)
  return addressByName(advertiseIp, wanted, machine, current, { bindIp, dnsServers })
}

/** The addresses that the options allow. */
export function criteriaOf({
  bindIp,
  cidrsAllowed = [],
}: AddressSettings | Pick<Settings, 'bindIp' | 'cidrsAllowed'>): Omit<AddressCriteria, 'peers'> {
  const families: Family[] = bindIp === '::' ? ['IPv6', 'IPv4'] : [isIPv6(bindIp) ? 'IPv6' : 'IPv4']
  return { families, allowed: new Networks(cidrsAllowed) }
}

/**
 * The address of the other family than `ip`, if the sockets are bound to both and the
 * options name no address.
 */
export async function otherFamily(
  { advertiseIp, bindIp, dnsServers, cidrsAllowed = [] }: AddressSettings,
  ip: string,
  machine: Machine = thisMachine(dnsServers),
): Promise<string | undefined> {
  if (bindIp !== '::' || (advertiseIp !== '' && advertiseIp !== 'auto')) return undefined
  const families: Family[] = [isIPv6(ip) ? 'IPv4' : 'IPv6']
  const other = chooseAddress({ families, allowed: new Networks(cidrsAllowed), peers: [] }, machine)
  return other.isProvisional ? undefined : other.ip
}

/** The address of an interface or host name. */
async function addressByName(
  name: string,
  wanted: AddressCriteria,
  machine: Machine,
  current: string,
  { bindIp, dnsServers = [] }: Pick<AddressSettings, 'bindIp' | 'dnsServers'>,
): Promise<ChosenAddress> {
  const { families } = wanted
  const infos = machine.interfaces[name]
  if (machine.isInterface?.(name)) assertInterfacesListed('advertise', name, machine)
  if (infos === undefined && machine.isInterface?.(name))
    return { ip: LOOPBACK, reason: `the interface ${name} has no address yet`, isProvisional: true }
  const ips =
    infos?.map(({ address }) => machine.stable?.(address) ?? address) ?? (await addressesOf(name, machine))
  if (ips === 'unanswered') {
    const { ip } = chooseAddress(wanted, machine)
    return { ip, reason: `${name} does not resolve yet`, isProvisional: true }
  }
  // Configured name servers ignore the hosts file, so their answer is intended.
  if (infos === undefined && dnsServers.length === 0 && isUselessName(name, ips)) {
    const { ip } = isUnspecified(bindIp) ? chooseAddress(wanted, machine) : { ip: unzoned(bindIp) }
    return { ip, reason: `other hosts cannot reach ${ips.join(' or ')}, which ${name} resolves to` }
  }
  const kind = infos === undefined ? 'host name' : 'interface'
  for (const family of families) {
    const fit = ips.filter((ip) => isIPv6(ip) === (family === 'IPv6') && scopeOf(ip) !== 'none')
    // A link-local address is taken only if there is no other.
    const ip = fit.includes(current) ? current : inOrder(fit)[0]
    if (ip !== undefined) return { ip: unzoned(ip), reason: `an address of the ${kind} ${name}` }
  }
  const bound = `an address, an interface or a host name that resolves to an ${families.join(' or ')} address`
  throw new InvalidOption('advertise', name, bound)
}

/**
 * Debian and Ubuntu map the host's own name to 127.0.1.1. Only `localhost` is meant to be loopback.
 */
function isUselessName(name: string, ips: readonly string[]): boolean {
  const isLocalhost = /^localhost$|\.localhost$/i.test(name)
  return !isLocalhost && ips.length > 0 && ips.every((ip) => isLoopback(ip))
}

async function addressesOf(name: string, { resolve }: Machine): Promise<string[] | 'unanswered'> {
  try {
    return await resolve(name)
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : ''
    return TRANSIENT_DNS_CODES.includes(code) ? 'unanswered' : []
  }
}

/** Errors of lookups that got no response. The name may exist. */
const TRANSIENT_DNS_CODES = ['EAI_AGAIN', 'ETIMEOUT', 'ECONNREFUSED', 'ESERVFAIL', 'ECANCELLED']

/** The address to bind after a crash. The name in the options may have another address by now. */
export async function bindAddressAfterCrash({ bindIp, bindName, dnsServers }: Settings): Promise<string> {
  if (bindName === undefined) return bindIp
  return (await addressToBind({ bindIp: bindName, dnsServers })).ip
}

/** The address to advertise after a crash: the same as before, if this machine still has it. */
export async function advertisedAddressAfterCrash(settings: Settings, current: string): Promise<string> {
  const isHere = Object.values(interfacesWithAddresses()).some((infos) =>
    infos?.some(({ address }) => unzoned(address) === current),
  )
  const isAutomatic = settings.advertiseIp === '' || settings.advertiseIp === 'auto'
  if (isAutomatic && isHere) return current
  return (await currentAdvertisedAddress(settings, current)) || current
}

/**
 * The present address to advertise; empty if there is none, or `cidrsAllowed` forbids it. `peer` as
 * in `addressToAdvertise`.
 */
export async function currentAdvertisedAddress(
  settings: Settings,
  current: string,
  peer = '',
): Promise<string> {
  try {
    const { ip } = await addressToAdvertise(settings, undefined, current, peer)
    assertSelfAllowed(settings.cidrsAllowed, ip)
    return ip
  } catch {
    return ''
  }
}

/** All addresses of this machine, if the sockets are bound to all of them; otherwise none. */
export function boundIps(bindIp: string, interfaces: Interfaces = interfacesWithAddresses()): string[] {
  if (!isUnspecified(bindIp)) return []
  return Object.values(interfaces).flatMap((infos) => (infos ?? []).map(({ address }) => address))
}

/**
 * Addresses from the documentation ranges, which route like the internet. No packet is sent to
 * them.
 */
const INTERNET_ADDRESSES: Record<Family, string> = { IPv4: '192.0.2.1', IPv6: '2001:db8::1' }

/** Tries to bind an IPv6 socket, since IPv6 may be disabled. */
async function hasIpv6(): Promise<boolean> {
  try {
    const socket = createSocket('udp6')
    try {
      return await new Promise<boolean>((resolve) => {
        socket.once('error', (error) => resolve(!('code' in error) || error.code !== 'EAFNOSUPPORT'))
        socket.bind({ address: '::', port: 0, exclusive: true }, () => resolve(true))
      })
    } finally {
      socket.close()
    }
  } catch {
    return false
  }
}
