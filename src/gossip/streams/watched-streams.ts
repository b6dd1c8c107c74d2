/**
 * The streams through which this node watches other members. Each is held open by its member's
 * process, which may send a `CLOSE_REASON` before closing it. A stream is keyed by name and source
 * address, so nobody can hold one on behalf of another member. `tcp-streams.ts` notices their end.
 */
import { BoundedSet } from '../../util/bounded-map.ts'

/** The single byte that a member can send to a watcher before it closes their connection. */
export const CLOSE_REASON = {
  /** The close is not evidence of an exit. Unknown bytes mean the same. */
  released: 0,
  /** The process is exiting, and the member will be back shortly. */
  restart: 1,
} as const

/** Why the connection of a watched member closed, according to that member. */
export type WatchEnd = 'unannounced' | 'restart'

/**
 * Each member has three watchers, so a node holds about three streams, or more if many members
 * share a host.
 */
export const MAX_WATCHED_STREAMS = 512
/** Beyond this, the oldest is evicted, and checked with the next choice of watchers. */
const MAX_UNCHECKED = 8

interface WatchedMember {
  /** One character per byte. */
  readonly name: string
  readonly ip: string
}

export class WatchedStreams {
  /** The members that have connected most recently, until their ports are checked. */
  readonly unchecked = new BoundedSet<WatchedMember>(MAX_UNCHECKED)
  readonly #members = new Map<number, WatchedMember>()
  /** Stream IDs by member. */
  readonly #streams = new Map<string, number>()

  get size(): number {
    return this.#members.size
  }

  get members(): Iterable<WatchedMember> {
    return this.#members.values()
  }

  has(stream: number): boolean {
    return this.#members.has(stream)
  }

  /** The stream of a member; undefined if it holds none. */
  find(name: string, ip: string): number | undefined {
    return this.#streams.get(keyOf(name, ip))
  }

  add(stream: number, name: string, ip: string): void {
    const member = { name, ip }
    this.#members.set(stream, member)
    this.unchecked.add(member)
    this.#streams.set(keyOf(name, ip), stream)
  }

  remove(stream: number): WatchedMember | undefined {
    const member = this.#members.get(stream)
    if (member === undefined) return undefined
    this.#members.delete(stream)
    this.unchecked.delete(member)
    this.#streams.delete(keyOf(member.name, member.ip))
    return member
  }
}

function keyOf(name: string, ip: string): string {
  return `${ip} ${name}`
}
