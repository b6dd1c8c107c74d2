/** Members that exist only as packets, for real and simulated networks. They never gossip. */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { makeCompound } from '../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { readPing, writeAck } from '../../src/wire/messages/pings.ts'
import { encodeTags } from '../../src/wire/tags.ts'
import { alive, claim, ipv4Bytes, leaveIntent, plainPacketReader, VERSIONS } from './messages.ts'
import { textOf, utf8 } from './text.ts'

const CHURNING_MEMBERS = 60
/** One exit in this many has no leave. */
const SILENT_EXIT_ODDS = 8
/** The number of real members that receive a change directly. Gossip brings it to the others. */
export const DIRECT_RECEIVERS = 3

type IsRunning = (name: string) => boolean
type Send = (ack: Uint8Array, ip: string, port: number) => void

/** Returns a packet handler that acknowledges the pings to running members: by default, to all. */
export function pingResponder(send: Send, isRunning?: IsRunning): Send {
  let from = { ip: '', port: 0 }
  const reader = plainPacketReader((type, packet, start, end) => {
    const ping = type === MESSAGE.ping ? readPing(packet, start, end) : undefined
    if (ping === undefined || isRunning?.(textOf(ping.node)) === false) return
    send(writeAck(ping.seqNo, null), from.ip, from.port)
  })
  return (packet, ip, port) => {
    from = { ip, port }
    reader.read(packet)
  }
}

/** A UDP socket with a `pingResponder`. */
export async function respondingSocket(ip: string, port: number, isRunning?: IsRunning): Promise<Socket> {
  const socket = createSocket('udp4').bind(port, ip)
  const respond = pingResponder((ack, toIp, toPort) => socket.send(ack, toPort, toIp), isRunning)
  socket.on('message', (packet, from) => respond(packet, from.address, from.port))
  await once(socket, 'listening')
  return socket.on('error', () => undefined)
}

/**
 * Members at one address that join, leave and fail. The same names return with higher incarnations,
 * so that no member table grows.
 */
export class ChurningMembers {
  readonly names: readonly string[]
  readonly #meta: Uint8Array
  readonly #incarnations = new Map<string, number>()
  readonly #running = new Set<string>()
  #lamportTime = 1_000

  constructor(prefix: string, role: string) {
    this.names = Array.from({ length: CHURNING_MEMBERS }, (_, i) => `${prefix}${i}`)
    this.#meta = encodeTags({ role }, 5)
  }

  readonly isRunning: IsRunning = (name) => this.#running.has(name)

  /** One member starts at this address, or exits. Returns the packet that announces it, if any. */
  change(random: { below(limit: number): number }, ip: string, port: number): Uint8Array | undefined {
    const name = this.names[random.below(CHURNING_MEMBERS)]
    if (this.#running.delete(name)) return random.below(SILENT_EXIT_ODDS) > 0 ? this.#leave(name) : undefined
    this.#running.add(name)
    const incarnation = (this.#incarnations.get(name) ?? 0) + 1
    this.#incarnations.set(name, incarnation)
    const address = ipv4Bytes(ip)
    return alive({ incarnation, name: utf8(name), address, port, meta: this.#meta, versions: VERSIONS })
  }

  /** Returns the leaves of all members that have ever joined, including those that exited silently. */
  leaveAll(): Uint8Array[] {
    this.#running.clear()
    return [...this.#incarnations.keys()].map((name) => this.#leave(name))
  }

  /** Serf's leave intent, and then memberlist's dead message. */
  #leave(name: string): Uint8Array {
    this.#lamportTime += 1
    const dead = claim(MESSAGE.dead, name, this.#incarnations.get(name) ?? 0, name)
    return makeCompound([leaveIntent(name, this.#lamportTime), dead])
  }
}
