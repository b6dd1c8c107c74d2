/** Sends the messages of event repair, and tracks which members support them. */

import { BoundedMap } from '../../util/bounded-map.ts'
import { toLatin } from '../../util/bytes.ts'
import { MESSAGE } from '../../wire/message-types.ts'
import { writeRelay } from '../../wire/messages/queries.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import type { GossipContext } from '../context.ts'
import { hasLinks } from '../table/link-support.ts'
import { chooseRows } from '../table/node-list.ts'
import { isActive } from '../table/protocol-rules.ts'

/** Members that are known to run Folkmoot. Beyond this, the oldest entry is evicted. */
const MAX_PEERS = 1_024
/** Attempts to draw one of them that is still running. */
const MAX_DRAWS = 8

export class RepairRoutes {
  readonly #context: GossipContext
  readonly #peers = new BoundedMap<string, Uint8Array>(MAX_PEERS)

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** Records that a member has sent sequence numbers. Returns a copy of its name. */
  addPeer(name: Uint8Array): Uint8Array {
    const key = toLatin(name)
    const kept = this.#peers.get(key) ?? name.slice()
    this.#peers.set(key, kept)
    return kept
  }

  /** The row of another member; -1 if there is none with this name. */
  rowOf(name: Uint8Array): number {
    const { members, self } = this.#context
    const row = members.find(name, 0, name.length)
    return row === self.row ? -1 : row
  }

  isRunning(name: Uint8Array): boolean {
    const row = this.rowOf(name)
    return row >= 0 && isActive(this.#context.members.state[row])
  }

  *runningPeers(): Generator<Uint8Array> {
    for (const name of this.#peers.values()) if (this.isRunning(name)) yield name
  }

  /** A running Folkmoot member other than the sender: `preferred` if it is one, or a random one. */
  otherThan(sender: Uint8Array, preferred?: Uint8Array): Uint8Array | undefined {
    const isOther = (name: Uint8Array) => this.isRunning(name) && this.rowOf(name) !== this.rowOf(sender)
    if (preferred !== undefined && isOther(preferred)) return preferred
    const names = [...this.#peers.values()]
    for (let draws = names.length === 0 ? 0 : MAX_DRAWS; draws > 0; draws--) {
      const name = names[this.#context.random.below(names.length)]
      if (isOther(name)) return name
    }
    return undefined
  }

  /**
   * Sends a message, even to a member that counts as failed: after a partition, its events arrive
   * before it is alive again. Serf agents relay unknown messages, so a relayed message gets through
   * where there is no direct route.
   */
  send(name: Uint8Array, message: Uint8Array, isRelayed: boolean): void {
    const { members, random, self } = this.#context
    const to = this.rowOf(name)
    if (to < 0) return
    if (!isRelayed) return this.#sendTo(to, message)
    const isRelay = (row: number) => row !== to && row !== self.row && isActive(members.state[row])
    const [relay] = chooseRows(members.list, random, 1, isRelay)
    if (relay === undefined) return this.#sendTo(to, message)
    this.#sendTo(relay, this.#relayed(to, message))
  }

  /** Sends a message through a relay that is known to work, unless the recipient may be a Serf agent. */
  sendThrough({ ip, port }: { ip: string; port: number }, name: Uint8Array, message: Uint8Array): void {
    const { members, outbox } = this.#context
    const to = this.rowOf(name)
    if (to < 0) return
    if (!this.#peers.has(toLatin(name)) && !hasLinks(members, to) && members.stamp(to) === undefined) return
    outbox.addPlainPacket(ip, port, this.#relayed(to, message))
    outbox.sendPackets()
  }

  #relayed(to: number, message: Uint8Array): Uint8Array {
    const { members } = this.#context
    const writer = new Writer()
    writer.byte(MESSAGE.user)
    const destination = { address: members.address(to), port: members.port[to], name: members.name(to) }
    writeRelay(writer, { ...destination, inner: message.subarray(1) })
    return writer.copy()
  }

  #sendTo(row: number, message: Uint8Array): void {
    const { outbox } = this.#context
    outbox.addPacket(row, message)
    outbox.sendPackets()
  }
}
