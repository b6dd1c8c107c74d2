/**
 * Checks whether this host still has the advertised address, and finds another one if not. Gossip
 * decides what happens next.
 *
 *     the address is present          nothing; a scan looks for a better one at most every 5 s
 *     the address is provisional      the proper one, as soon as it appears
 *     gone, its interface has another that one, immediately: DHCP, or a laptop that has moved
 *     gone, only other interfaces do  one of those, after a delay: the interface may be restarting
 *
 * Other addresses, such as a floating IP, may come and go. Gossip is notified, since a seed may now
 * be this member itself.
 *
 * If `bind` names an interface or a host name, the sockets are bound to its address. If that
 * address is gone, they are rebound first.
 *
 * A scan lists all interfaces, which takes milliseconds on a host with many containers. So it runs
 * every second only while the member waits for an address. At rest the watch looks up the route to its
 * own address, and scans when that changes, when a probe is lost, and once a minute. While this host
 * holds a seed's floating IP, each poll scans.
 */
import { createSocket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import type { AddressChange } from '../../src/mail/mail.ts'
import { isAddressFixed, isUnspecified } from '../../src/options/addresses.ts'
import { assertSelfAllowed } from '../../src/options/admission.ts'
import type { Settings } from '../../src/options/options.ts'
import { clearTimeout, date, setTimeout } from '../../src/system/timers.ts'
import { parseAddress } from '../../src/wire/address.ts'
import { isLoopback, scopeOf } from '../../src/wire/networks.ts'
import { addressFor, interfaceOf, type Machine, unzoned } from './address-choice.ts'
import {
  type AddressSettings,
  addressToAdvertise,
  addressToBind,
  boundIps,
  criteriaOf,
  otherFamily,
  thisMachine,
} from './addresses.ts'
import { sourceFor } from './routes.ts'

const SCAN_INTERVAL_MS = 1_000
/** Peers learn of a new address about a second after the watch, and should within 5 s. */
const POLL_INTERVAL_MS = 2_500
const MAX_REST_MS = 60_000
const RESELECTION_INTERVAL_MS = 5_000
/** The time that an interface may take to restart, after a scan has missed its address. */
const INTERFACE_RESTART_MS = 3_000

export type WatchSettings = Pick<
  Settings,
  'advertiseIp' | 'bindIp' | 'bindName' | 'dnsServers' | 'cidrsAllowed'
> &
  Pick<AddressSettings, 'rejoin'>

/** The host and its clock. Tests substitute their own. */
export interface WatchedMachine {
  /** The present network configuration. */
  configuration(): Machine
  /**
   * Whether a socket can be bound to the address. This machine may have it although its interface
   * is down for a moment.
   */
  canBind(ip: string): Promise<boolean>
  /** The source address of packets to `ip`, which changes when this host loses or gets `ip`. */
  sourceFor(ip: string): string | undefined
  /** The wall clock in milliseconds, which keeps running while the host sleeps. */
  now(): number
}

export class AddressWatch {
  readonly #settings: WatchSettings
  readonly #report: (change: AddressChange) => void | Promise<void>
  readonly #machine: WatchedMachine
  #current = ''
  #bindIp: string
  /** The addresses that reached the sockets at the last scan. */
  #boundIps: readonly string[] | undefined
  /** The address of the last peer contacted; initially empty. */
  #peer = ''
  /** The last interface with this address, and the time of the last scan that found it. */
  #interfaceName: string | undefined
  #seenAt = 0
  /** Whether the address is used only until the proper one is there. */
  #isProvisional = false
  #missedAt: number | undefined
  #scannedAt = 0
  #reselectedAt = 0
  /** The route's source at the last scan, if that has found nothing to wait for. */
  #sourceAtRest: string | undefined
  /** Whether another address of this host is a seed, which must be dialed once it has moved away. */
  #hasFloatingSeed = false
  #scanning: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined

  /** If `report` rejects, the next scan reports the change again. */
  constructor(
    settings: WatchSettings,
    report: (change: AddressChange) => void | Promise<void>,
    machine?: WatchedMachine,
  ) {
    this.#settings = settings
    this.#report = report
    this.#bindIp = settings.bindIp
    this.#machine = machine ?? {
      configuration: () => thisMachine(settings.dnsServers, settings.bindIp),
      canBind,
      sourceFor,
      now: date,
    }
  }

  /** Starts to watch the addresses. Does nothing if the options fix them all. */
  begin(ip: string): void {
    const { bindIp, bindName } = this.#settings
    if (this.#isFixed && !isUnspecified(bindIp) && bindName === undefined) return
    this.setCurrent(ip)
    this.#boundIps = boundIps(bindIp)
    this.#planPoll()
  }

  /** Peers know this address now. */
  setCurrent(ip: string): void {
    this.#current = ip
    this.#interfaceName = undefined
    this.#missedAt = this.#sourceAtRest = undefined
    this.#seenAt = this.#reselectedAt = this.#machine.now()
    // The address of a name may not have been known at the start.
    this.#isProvisional = !this.#isAutomatic || isLoopback(ip)
  }

  get isOn(): boolean {
    return this.#current !== ''
  }

  /**
   * The address of the last peer contacted; initially empty. It determines which local address is
   * right.
   */
  get peer(): string {
    return this.#peer
  }

  /**
   * Records contact with a peer. Returns this host's source address for it, unless the options fix
   * one or there is no route.
   */
  addressFor(peer: string): string | undefined {
    if (!this.isOn || this.#isFixed || !this.#isAutomatic) return undefined
    const ip = addressFor(peer, criteriaOf(this.#settings), this.#machine.configuration())
    if (ip !== undefined) this.#peer = peer
    return ip
  }

  /** Scans, unless the watch is at rest and has no sign of a change. Never rejects. */
  async poll(): Promise<void> {
    const now = this.#machine.now()
    const isAtRest = this.#sourceAtRest !== undefined && Math.abs(now - this.#scannedAt) < MAX_REST_MS
    if (!isAtRest || this.#hasFloatingSeed || this.#machine.sourceFor(this.#watchedIp) !== this.#sourceAtRest)
      return this.scan()
    this.#seenAt = now
  }

  /** A probe was lost. That is the only sign of a cable that was pulled, which changes no route. */
  onLoss(): void {
    if (Math.abs(this.#machine.now() - this.#scannedAt) >= SCAN_INTERVAL_MS) void this.scan()
  }

  /** Scans once, unless a scan is in progress. Never rejects. */
  scan(): Promise<void> {
    if (!this.isOn) return Promise.resolve()
    this.#scanning ??= this.#scan()
      // The interface or host name has no address at the moment.
      .catch(() => undefined)
      .finally(() => {
        this.#scanning = undefined
        if (this.#timer !== undefined) this.#planPoll()
      })
    return this.#scanning
  }

  /** Stops, and resolves when no scan is in progress. */
  async close(): Promise<void> {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#current = ''
    await this.#scanning
  }

  #planPoll(): void {
    clearTimeout(this.#timer)
    const onTimer = () => {
      this.#planPoll()
      void this.poll()
    }
    const delayMs = this.#sourceAtRest === undefined ? SCAN_INTERVAL_MS : POLL_INTERVAL_MS
    this.#timer = setTimeout(onTimer, delayMs).unref()
  }

  async #scan(): Promise<void> {
    const ip = this.#watchedIp
    // The route is read first, so that a change during the scan shows at the next poll.
    const source = this.#machine.sourceFor(ip)
    const machine = this.#machine.configuration()
    const now = this.#machine.now()
    const { bindName } = this.#settings
    this.#scannedAt = now
    this.#sourceAtRest = undefined
    if (bindName === undefined) await this.#verifyAdvertised(machine, now)
    else await this.#verifyBinding(bindName, machine, now)
    // The address of a NAT is never listed. A local one is not while its interface is down.
    const isExpected = source === ip || bindName !== undefined || this.#interfaceName !== undefined
    const isMissing = isExpected && interfaceOf(ip, machine.interfaces) === undefined
    const isAwaited = this.#isProvisional && (bindName !== undefined || !this.#isFixed)
    if (!isMissing && !isAwaited && ip === this.#watchedIp) this.#sourceAtRest = source
    // Behind a NAT, the ordinary address of this host is not the advertised one either.
    this.#hasFloatingSeed = source === ip && this.#ownSeedIps().some((seedIp) => seedIp !== ip)
  }

  #ownSeedIps(): string[] {
    const seedIps = (this.#settings.rejoin?.seeds ?? []).map((seed) => parseAddress(seed)?.ip)
    return (this.#boundIps ?? []).filter((ip) => seedIps.includes(ip) && !isLoopback(ip))
  }

  async #verifyAdvertised(machine: Machine, now: number): Promise<void> {
    const current = this.#current
    const bound = boundIps(this.#bindIp, machine.interfaces)
    const isOther = this.#boundIps !== undefined && this.#boundIps.join() !== bound.join()
    this.#boundIps = bound
    if (isOther) await this.#report({ ip: current, goneFor: undefined, boundIps: bound })
    if (this.#isFixed) return
    const name = interfaceOf(current, machine.interfaces)
    if (name !== undefined) {
      this.#interfaceName = name
      this.#seenAt = now
    }
    // A host that has slept may have lost the address long before this scan.
    const missedAt = Math.min(this.#missedAt ?? now, this.#seenAt + POLL_INTERVAL_MS)
    this.#missedAt = name === undefined ? missedAt : undefined
    const isGone =
      name === undefined && this.#interfaceName !== undefined && !(await this.#machine.canBind(current))
    const isTimeForBetter = Math.abs(now - this.#reselectedAt) >= RESELECTION_INTERVAL_MS && this.#isAutomatic
    if (!isGone && !this.#isProvisional && !isTimeForBetter) return
    this.#reselectedAt = now
    const found = await addressToAdvertise(this.#settings, machine, current, this.#peer)
    if (this.#current !== current) return
    if (found.ip === current) this.#isProvisional = found.isProvisional === true
    if (found.ip === current || found.isProvisional) return
    const goneFor = Math.max(0, now - this.#seenAt)
    const isElsewhere =
      interfaceOf(found.ip, machine.interfaces) !== this.#interfaceName || scopeOf(found.ip) === 'link'
    if (isGone && isElsewhere && now - missedAt < INTERFACE_RESTART_MS) return
    assertSelfAllowed(this.#settings.cidrsAllowed, found.ip)
    const otherIp = await otherFamily(this.#settings, found.ip, machine)
    await this.#report({
      ip: found.ip,
      goneFor: isGone ? goneFor : this.#isProvisional ? 0 : undefined,
      boundIps: bound,
      ...(otherIp !== undefined && { otherIp }),
    })
  }

  /**
   * Finds a new address for the sockets. They receive nothing if the address that they
   * are bound to is gone.
   */
  async #verifyBinding(bindName: string, machine: Machine, now: number): Promise<void> {
    const { advertiseIp, dnsServers, cidrsAllowed } = this.#settings
    const bound = unzoned(this.#bindIp)
    const isLocal = isLoopback(bound)
    this.#isProvisional = false
    if (isLocal || interfaceOf(bound, machine.interfaces) !== undefined) this.#seenAt = now
    if (!isLocal && (this.#seenAt === now || (await this.#machine.canBind(bound)))) return
    const { ip: bindIp, isProvisional } = await addressToBind({ bindIp: bindName, dnsServers }, machine)
    this.#isProvisional = isProvisional === true || bindIp !== this.#bindIp
    if (isProvisional || bindIp === this.#bindIp) return
    const { ip } = await addressToAdvertise({ advertiseIp, bindIp, cidrsAllowed }, machine, this.#current)
    assertSelfAllowed(cidrsAllowed, ip)
    if (this.#current === '') return
    const boundTo = boundIps(bindIp, machine.interfaces)
    await this.#report({ ip, goneFor: Math.max(0, now - this.#seenAt), boundIps: boundTo, bindIp })
    this.#bindIp = bindIp
  }

  /** The address whose loss the watch must notice. */
  get #watchedIp(): string {
    return this.#settings.bindName === undefined ? this.#current : unzoned(this.#bindIp)
  }

  get #isFixed(): boolean {
    return isAddressFixed(this.#settings)
  }

  get #isAutomatic(): boolean {
    return this.#settings.advertiseIp === '' || this.#settings.advertiseIp === 'auto'
  }
}

/** Addresses that no machine has. */
const UNUSED_ADDRESSES = { IPv4: '192.0.2.1', IPv6: '2001:db8::1' }

async function canBind(ip: string): Promise<boolean> {
  // With `ip_nonlocal_bind` a machine can bind any address. Then the result proves nothing.
  return (await binds(ip)) && !(await binds(isIPv6(ip) ? UNUSED_ADDRESSES.IPv6 : UNUSED_ADDRESSES.IPv4))
}

async function binds(ip: string): Promise<boolean> {
  const socket = createSocket(isIPv6(ip) ? 'udp6' : 'udp4')
  try {
    return await new Promise<boolean>((resolve) => {
      socket.once('error', () => resolve(false))
      socket.bind({ address: ip, port: 0, exclusive: true }, () => resolve(true))
    })
  } finally {
    socket.close()
  }
}
