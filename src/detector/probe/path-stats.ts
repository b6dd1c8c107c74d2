/**
 * Statistics of the answers of each peer to its probes: over UDP by the peer itself, through a
 * helper, only over TCP, or not at all. If UDP is blocked between some members, the cluster looks
 * healthy, since the other ways still work. These numbers show the fault.
 *
 * One record per row of the member table. It is dropped with the member.
 */
import type { Clock } from '../../actors/actor.ts'
import { toLatin } from '../../util/bytes.ts'
import type { Peer } from './probe-list.ts'

/** The way of the last answer; `none` if no answer came. */
export type ProbePath = 'direct' | 'indirect' | 'tcp' | 'none'

/** Finished probes of one peer, by their result. */
export interface Path {
  direct: number
  indirect: number
  tcp: number
  none: number
  last: ProbePath
}

/** The same for the application. */
export interface ReportedPath extends Path {
  /**
   * Whether a packet of the peer has come lately, although it did not answer the last
   * probe directly.
   */
  heard: 'heard' | 'unheard'
}

interface PeerPath extends Path {
  name: string
  instance: number
  /** The address that was probed, if the peer did not answer directly; empty otherwise. */
  address: string
  /** When the last packet came from that address. */
  heardAt: number
}

/**
 * For so long a packet proves that the way is open. In a cluster of 100 idle members each member
 * pings this node about once in that time.
 */
const INBOUND_TTL_MS = 120_000

export class PathStats {
  readonly #clock: Clock
  readonly #entries = new Map<number, PeerPath>()
  readonly #rows = new Map<string, number>()
  /**
   * Peers that did not answer the last probe directly, by address. In a healthy cluster there are
   * none, and a packet costs nothing here.
   */
  readonly #impaired = new Map<string, PeerPath>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get size(): number {
    return this.#entries.size
  }

  /** Peers that answered the last probe, but not directly. */
  get impaired(): number {
    let count = 0
    for (const { last } of this.#entries.values()) if (last === 'indirect' || last === 'tcp') count += 1
    return count
  }

  /** Whether there is such a peer. Then datagrams were lost lately. */
  get hasLoss(): boolean {
    for (const { last } of this.#impaired.values()) if (last !== 'none') return true
    return false
  }

  /**
   * Peers whose packets come, although they did not answer directly. Packets of this node
   * do not reach them.
   */
  get oneWay(): number {
    let count = 0
    for (const entry of this.#impaired.values()) if (this.#isHeard(entry)) count += 1
    return count
  }

  /** A probe has ended. */
  add({ row, instance, name, ip, port }: Peer, path: ProbePath): void {
    let entry = this.#entries.get(row)
    if (entry === undefined || entry.instance !== instance) {
      this.keepOnly(row, instance)
      const key = toLatin(name)
      const counts = { direct: 0, indirect: 0, tcp: 0, none: 0 }
      entry = { name: key, instance, ...counts, last: path, address: '', heardAt: Number.NEGATIVE_INFINITY }
      this.#entries.set(row, entry)
      this.#rows.set(key, row)
    }
    entry[path] += 1
    entry.last = path
    this.#setAddress(entry, path === 'direct' ? '' : addressKey(ip, port))
  }

  /** A packet has come from this address. */
  onPacket(ip: string, port: number): void {
    if (this.#impaired.size === 0) return
    const entry = this.#impaired.get(addressKey(ip, port))
    if (entry !== undefined) entry.heardAt = this.#clock.now
  }

  /** Drops the record of a row, unless it is about this instance. */
  keepOnly(row: number, instance: number | undefined): void {
    const entry = this.#entries.get(row)
    if (entry === undefined || entry.instance === instance) return
    this.#setAddress(entry, '')
    this.#entries.delete(row)
    if (this.#rows.get(entry.name) === row) this.#rows.delete(entry.name)
  }

  /** `name` has one character for each byte. Undefined until a probe of the peer has ended. */
  of(name: string): ReportedPath | undefined {
    const row = this.#rows.get(name)
    const entry = row === undefined ? undefined : this.#entries.get(row)
    if (entry === undefined) return undefined
    const { direct, indirect, tcp, none, last } = entry
    return { direct, indirect, tcp, none, last, heard: this.#isHeard(entry) ? 'heard' : 'unheard' }
  }

  /** Lists the peer as impaired at this address, or with an empty one not at all. */
  #setAddress(entry: PeerPath, address: string): void {
    if (entry.address === address) return
    if (this.#impaired.get(entry.address) === entry) this.#impaired.delete(entry.address)
    entry.address = address
    entry.heardAt = Number.NEGATIVE_INFINITY
    if (address !== '') this.#impaired.set(address, entry)
  }

  #isHeard({ heardAt }: PeerPath): boolean {
    return this.#clock.now - heardAt < INBOUND_TTL_MS
  }
}

function addressKey(ip: string, port: number): string {
  return `${ip} ${port}`
}
