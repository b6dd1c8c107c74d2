/**
 * Members whose messages are blocked while their timers run: the anomaly in the experiments of the
 * Lifeguard paper (arXiv 1707.00788, section 5). A blocked member stops before each send and after
 * each receive. Its messages wait in both directions, and continue in order afterwards. The timers
 * of a stopped process would stop too.
 *
 * At most 256 datagrams wait for a member, which is the size of a socket buffer with 208 KiB for
 * small ones. Further ones are lost and counted.
 */
import type { Counters } from '../util/counters.ts'

const SOCKET_BUFFER_DATAGRAMS = 256

interface Backlog {
  outgoing: (() => void)[]
  incoming: (() => void)[]
  datagrams: number
}

export class BlockedMembers<Node> {
  readonly #counters: Counters<string>
  readonly #blocked = new Map<Node, Backlog>()

  constructor(counters: Counters<string>) {
    this.#counters = counters
  }

  block(node: Node): void {
    if (!this.#blocked.has(node)) this.#blocked.set(node, { outgoing: [], incoming: [], datagrams: 0 })
  }

  /** Sends the messages that waited, and then delivers those that arrived. */
  unblock(node: Node): void {
    const waiting = this.#blocked.get(node)
    this.#blocked.delete(node)
    for (const run of waiting?.outgoing ?? []) run()
    for (const run of waiting?.incoming ?? []) run()
  }

  /** Sends now, or when the member is unblocked. */
  send(node: Node, run: () => void): void {
    const waiting = this.#blocked.get(node)
    if (waiting === undefined) return run()
    this.#counters.add('blocked')
    waiting.outgoing.push(run)
  }

  /**
   * Delivers now, or when the member is unblocked. Datagrams are lost if there is no room. Streams
   * have no limit, since their sender would wait.
   */
  receive(node: Node, what: 'datagram' | 'stream', run: () => void): void {
    const waiting = this.#blocked.get(node)
    if (waiting === undefined) return run()
    if (what === 'datagram') {
      if (waiting.datagrams >= SOCKET_BUFFER_DATAGRAMS) return this.#counters.add('overflowed')
      waiting.datagrams += 1
    }
    waiting.incoming.push(run)
  }

  get isAnyBlocked(): boolean {
    return this.#blocked.size > 0
  }
}
