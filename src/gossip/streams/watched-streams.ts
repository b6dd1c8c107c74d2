/**
 * The streams by which this node watches other members. Each is held by the process of its member.
 * It may say a `CLOSE_REASON` before its end. A member is known by its name and its own address, so
 * nobody can hold a stream in the name of another.
 */

/** The one byte that a member can say to a watcher before it closes their connection. */
export const CLOSE_REASON = {
  /** The end means nothing. Unknown bytes say the same. */
  released: 0,
  /** The process ends, and the member will be back in a moment. */
  restart: 1,
} as const

/** Why the connection of a watched member has ended, as far as the member has said. */
export type WatchEnd = 'unannounced' | 'restart'

/**
 * Most streams of this kind. A member is watched by three others, so a node has about three. More
 * if many members share one host.
 */
export const MAX_WATCHED_STREAMS = 512

interface WatchedMember {
  /** One character for each byte. */
  readonly name: string
  readonly ip: string
}

export class WatchedStreams {
  readonly #members = new Map<number, WatchedMember>()
  /** Numbers of streams by member. */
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
    this.#members.set(stream, { name, ip })
    this.#streams.set(keyOf(name, ip), stream)
  }

  remove(stream: number): WatchedMember | undefined {
    const member = this.#members.get(stream)
    if (member === undefined) return undefined
    this.#members.delete(stream)
    this.#streams.delete(keyOf(member.name, member.ip))
    return member
  }
}

function keyOf(name: string, ip: string): string {
  return `${ip} ${name}`
}
