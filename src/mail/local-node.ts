/** The local node's name, address and leave phase. The detector and gossip each have a copy. */

import { toLatin } from '../util/bytes.ts'
import { parseIp } from '../wire/address.ts'
import { type ConfirmationRequest, writeIndirectPing, writePing } from '../wire/messages/pings.ts'
import type { Self } from './mail.ts'

/** A member to be pinged. */
export interface ProbeTarget {
  name: Uint8Array
  address: Uint8Array
  port: number
}

/**
 * `leaving`: the leave intent was sent. `left`: this node has declared itself dead and no longer
 * refutes suspicions.
 */
export type Phase = 'alive' | 'leaving' | 'left'

const UNKNOWN_SELF: Self = { name: '', ip: '', port: 0, bindPort: 0 }

export class LocalNode {
  /** The name in UTF-8, as on the wire. */
  name: Uint8Array = new Uint8Array(0)
  /** The same bytes as a string, one character per byte. */
  key = ''
  /** The advertised address; null until it is known. */
  address: Uint8Array | null = null
  /** The row in the member table; -1 before startup. */
  row = -1
  phase: Phase = 'alive'
  /** Whether this node must appear dead because its main thread is stalled (option `hostStall`). */
  isMuted = false
  /** The `ip:port` of another member that uses the same name; empty if there is none. */
  contestedBy = ''
  /** In-flight pings to other addresses at which this name is listed. An ack sets `contestedBy`. */
  rivalPings = 0
  #identity: Self = UNKNOWN_SELF

  constructor(identity?: Self) {
    if (identity !== undefined) this.identity = identity
  }

  /** Name, addresses and ports, in the form that the actors exchange. */
  get identity(): Self {
    return this.#identity
  }

  set identity(identity: Self) {
    this.#identity = identity
    this.name = new TextEncoder().encode(identity.name)
    this.key = toLatin(this.name)
    this.address = parseIp(identity.ip) ?? null
  }

  /** Whether this node has its name and address. */
  get hasBegun(): boolean {
    return this.#identity !== UNKNOWN_SELF
  }

  /** The advertised address as text. */
  get ip(): string {
    return this.#identity.ip
  }

  /** The advertised port. */
  get port(): number {
    return this.#identity.port
  }

  /** The port that the sockets are bound to. Port 0 in a message means this one. */
  get bindPort(): number {
    return this.#identity.bindPort
  }

  /** Whether a ping to `node` is for this node. An empty name means any node. */
  answersTo(node: Uint8Array): boolean {
    if (node.length === 0) return true
    if (node.length !== this.name.length) return false
    for (let i = 0; i < node.length; i++) if (node[i] !== this.name[i]) return false
    return true
  }

  /**
   * A ping message to the node named `node`. `newest`: the newest user events, packed by
   * `wire/messages/event-repair.ts`.
   */
  ping(
    seqNo: number,
    node: Uint8Array,
    newest?: Uint8Array,
    confirmation?: ConfirmationRequest,
    digest?: number,
  ): Uint8Array {
    return writePing({
      seqNo,
      node,
      sourceAddress: this.address,
      sourcePort: this.port,
      sourceNode: this.name,
      newest,
      confirmation,
      digest,
    })
  }

  /** Asks a relay to ping `target`. With `ack-or-nack`, the relay also reports a timeout. */
  indirectPing(seqNo: number, target: ProbeTarget, answer: 'ack' | 'ack-or-nack'): Uint8Array {
    return writeIndirectPing({
      seqNo,
      node: target.name,
      target: target.address,
      port: target.port,
      nack: answer === 'ack-or-nack',
      sourceAddress: this.address,
      sourcePort: this.port,
      sourceNode: this.name,
    })
  }
}
