/**
 * One service of multicast DNS: a cluster by its name, with the names that Serf gives it. Answers
 * queries for this member, and reports the members that answer to its own queries.
 */
import { createSocket, type Socket } from 'node:dgram'
import { hostname } from 'node:os'
import makeMdns, { type MulticastDNS } from 'multicast-dns'
import { performance } from '../../src/system/timers.ts'
import { messageOf } from '../../src/util/error-text.ts'
import { interfacesWithAddresses, whyUnlisted, zoneOfInterface } from './interfaces.ts'

const TTL_SECONDS = 120
/** As the interface of a socket, it leaves the choice to the routes of the system. */
const ANY_IPV4 = '0.0.0.0'
const GROUP_IPV6 = 'ff02::fb'
/** The name that the package `multicast-dns` has for class IN with the bit for unicast answers. */
const UNICAST_IN = 'UNKNOWN_32769'
/** More queries than this are a flood. Floods of 6,000 a second do occur. */
const MAX_ANSWERS_PER_SECOND = 50

export interface MdnsOptions {
  /** The name of the cluster. */
  readonly name: string
  /** Empty for all interfaces. */
  readonly interface: string
  readonly disableIPv4: boolean
  readonly disableIPv6: boolean
}

export interface MdnsContext {
  /** The member that is announced; undefined while it must not be found. */
  member(): { readonly name: string; readonly address: string; readonly port: number } | undefined
  /** Called with the address of each member that answers, as `ip:port`, this one included. */
  found(address: string): void
  /** Another program may hold the port. This member then does not answer, but still queries. */
  failed(error: Error): void
}

export class MdnsService {
  readonly #name: string
  readonly #service: string
  readonly #host = `${hostname()}.`.replace(/\.+$/, '')
  readonly #context: MdnsContext
  readonly #responders: MulticastDNS[]
  readonly #askers: Asker[]
  #answered = 0
  #answeredSince = 0

  private constructor({ name }: MdnsOptions, context: MdnsContext, { responders, askers }: Sockets) {
    this.#name = name
    this.#service = `_serf_${name}._tcp.local`
    this.#context = context
    this.#responders = responders
    this.#askers = askers
    for (const responder of responders) {
      responder.on('query', (packet, from) =>
        this.#answer(responder, packet.questions ?? [], packet.id ?? 0, from),
      )
    }
    for (const { mdns } of askers) {
      mdns.on('response', (packet) =>
        this.#onRecords([...(packet.answers ?? []), ...(packet.additionals ?? [])]),
      )
    }
  }

  /** Rejects if the interface is unknown, or its sockets cannot be opened. */
  static async open(options: MdnsOptions, context: MdnsContext): Promise<MdnsService> {
    return new MdnsService(options, context, await socketsOf(options, context.failed))
  }

  async close(): Promise<void> {
    for (const mdns of [...this.#responders, ...this.#askers.map(({ mdns }) => mdns)])
      await new Promise<void>((resolve) => mdns.destroy(() => resolve()))
  }

  /**
   * Asks for members. An interface or address family that cannot send is ignored, unless
   * all of them fail.
   */
  ask(failed: (error: Error) => void): void {
    void Promise.all(this.#askers.map((asker) => this.#askWith(asker))).then((results) => {
      const errors = results.flat()
      if (errors[0] !== undefined && !errors.includes(undefined)) failed(errors[0])
    })
  }

  /** Returns the error of each query, if it has one. They go one by one, since a socket has one interface at a time. */
  async #askWith({ mdns, socket, interfaces }: Asker): Promise<(Error | undefined)[]> {
    const errors: (Error | undefined)[] = []
    for (const localAddress of interfaces()) {
      const sent = new Promise<Error | null | undefined>((resolve) => {
        socket.setMulticastInterface(localAddress)
        mdns.query({ questions: [{ name: this.#service, type: 'PTR' }] }, resolve)
      })
      errors.push((await sent.catch((error: unknown) => new Error(messageOf(error)))) ?? undefined)
    }
    return errors
  }

  #answer(
    responder: MulticastDNS,
    questions: readonly { name: string; type: string; class?: string | undefined }[],
    id: number,
    from: { address: string; port: number },
  ): void {
    const member = this.#context.member()
    if (member === undefined) return
    const instance = `${member.name}.${this.#service}`
    const isOurs = questions.some(({ name, type }) => {
      if (name === this.#service) return type === 'PTR' || type === 'ANY'
      if (name === '_services._dns-sd._udp.local') return type === 'PTR'
      return name === instance || (name === this.#host && (type === 'A' || type === 'AAAA'))
    })
    if (!isOurs || !this.#mayAnswer()) return
    const { address, port } = member
    const isIPv6 = address.includes(':')
    const named = { ttl: TTL_SECONDS, class: 'IN' as const, flush: false }
    const services = questions.some(({ name }) => name.startsWith('_services.'))
    responder.respond(
      {
        id: questions.some((question) => String(question.class) === UNICAST_IN) ? id : 0,
        answers: services
          ? [{ ...named, name: '_services._dns-sd._udp.local', type: 'PTR', data: this.#service }]
          : [
              { ...named, name: this.#service, type: 'PTR', data: instance },
              {
                ...named,
                name: instance,
                type: 'SRV',
                data: { port, target: this.#host, priority: 10, weight: 1 },
              },
              { ...named, name: this.#host, type: isIPv6 ? 'AAAA' : 'A', data: address },
              { ...named, name: instance, type: 'TXT', data: `Serf '${this.#name}' cluster` },
            ],
      },
      // As in Serf, the answer is unicast: a sender on an ephemeral port would not receive
      // multicast.
      { address: from.address, port: from.port },
    )
  }

  #mayAnswer(): boolean {
    const now = performance.now()
    if (now - this.#answeredSince > 1_000) {
      this.#answeredSince = now
      this.#answered = 0
    }
    this.#answered += 1
    return this.#answered <= MAX_ANSWERS_PER_SECOND
  }

  #onRecords(records: readonly { name: string; type: string; data?: unknown }[]): void {
    const services = records.filter(({ name, type }) => type === 'SRV' && name.endsWith(`.${this.#service}`))
    for (const { data } of services) {
      if (typeof data !== 'object' || data === null || !('port' in data) || !('target' in data)) continue
      const host = records.find(({ name, type }) => name === data.target && (type === 'A' || type === 'AAAA'))
      if (typeof host?.data !== 'string') continue
      const ip = host.data.includes(':') ? `[${host.data}]` : host.data
      this.#context.found(`${ip}:${String(data.port)}`)
    }
  }
}

interface Asker {
  mdns: MulticastDNS
  socket: Socket
  /** The local addresses of the interfaces through which it asks now. */
  interfaces(): string[]
}

interface Sockets {
  responders: MulticastDNS[]
  askers: Asker[]
}

/**
 * Opens sockets for the wanted address families, except those without an address on this machine.
 */
async function socketsOf(
  { interface: name, disableIPv4, disableIPv6 }: MdnsOptions,
  failed: (error: Error) => void,
): Promise<Sockets> {
  const failure = (reason: string) =>
    new Error(`multicast DNS does not work${name === '' ? '' : ` on ${name}`}: ${reason}`)
  // The package `multicast-dns` lists the interfaces in a callback, where nobody could
  // catch the error.
  const unlisted = whyUnlisted()
  if (unlisted !== undefined) throw failure(unlisted)
  // Add the listeners before the first await, since an unhandled error event would crash the
  // process.
  const heard = (mdns: MulticastDNS) => mdns.on('error', failed).on('warning', () => undefined)
  const all = interfacesWithAddresses()
  const addresses = (family: 'IPv4' | 'IPv6', interfaces = all) =>
    Object.entries(interfaces).flatMap(([known, found = []]) => {
      if (name !== '' ? known !== name : found.every(({ internal }) => internal)) return []
      const first = found.find((one) => one.family === family)
      return first === undefined ? [] : [{ name: known, address: first.address }]
    })
  const responders: MulticastDNS[] = []
  const askers: Asker[] = []
  const addAsker = async (type: 'udp4' | 'udp6', interfaces: Asker['interfaces']) => {
    const asker = await askerOf(type, interfaces)
    heard(asker.mdns)
    askers.push(asker)
  }
  if (!disableIPv4) {
    const localAddress = name === '' ? undefined : addresses('IPv4')[0]?.address
    if (name === '' || localAddress !== undefined) {
      // Bound to all addresses, since a socket with a single address does not get multicast.
      responders.push(
        heard(
          makeMdns({ ...(localAddress === undefined ? {} : { interface: localAddress }), bind: ANY_IPV4 }),
        ),
      )
      // A network may have no route for multicast, and an interface may get its address later.
      const current = () => addresses('IPv4', interfacesWithAddresses()).map(({ address }) => address)
      await addAsker('udp4', () => (localAddress === undefined ? [ANY_IPV4, ...current()] : [localAddress]))
    }
  }
  if (!disableIPv6) {
    const localAddresses = addresses('IPv6').map((found) => `::%${zoneOfInterface(found.name, all)}`)
    for (const localAddress of localAddresses) await addAsker('udp6', () => [localAddress])
    if (localAddresses.length > 0) responders.push(heard(responderIPv6(localAddresses, failed)))
  }
  if (askers.length === 0) throw failure('there is no address')
  return { responders, askers }
}

async function askerOf(type: 'udp4' | 'udp6', interfaces: Asker['interfaces']): Promise<Asker> {
  const socket = createSocket(type)
  await new Promise<void>((resolve, reject) => {
    socket.once('error', reject)
    socket.bind(0, () => resolve())
  })
  socket.setMulticastTTL(255)
  const ip = type === 'udp6' ? { type, ip: GROUP_IPV6, interface: interfaces()[0] } : {}
  return { mdns: makeMdns({ socket, bind: false, multicast: false, ...ip }), socket, interfaces }
}

/**
 * One socket for all interfaces. With several on one port, each would get and answer all queries.
 */
function responderIPv6(localAddresses: readonly string[], failed: (error: Error) => void): MulticastDNS {
  const socket = createSocket({ type: 'udp6', reuseAddr: true, ipv6Only: true })
  socket.once('listening', () => {
    for (const localAddress of localAddresses) {
      try {
        socket.addMembership(GROUP_IPV6, localAddress)
      } catch (error) {
        // The interface no longer exists.
        failed(error instanceof Error ? error : new Error(String(error)))
      }
    }
  })
  const first = localAddresses[0]
  return makeMdns({ socket, type: 'udp6', ip: GROUP_IPV6, interface: first, bind: '::', multicast: false })
}
