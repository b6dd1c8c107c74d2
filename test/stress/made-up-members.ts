/**
 * Members that exist as packets only. One socket announces over UDP that they join, leave or fail,
 * and answers pings to those that are there. A few names are used again and again, each time with a
 * higher incarnation, so that no member table grows.
 */
import { createSocket, type Socket } from 'node:dgram'
import { Counters } from '../../src/util/counters.ts'
import { makeCompound, PacketReader } from '../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { writeAlive, writeSuspect } from '../../src/wire/messages/claim.ts'
import { readPing, writeAck } from '../../src/wire/messages/pings.ts'
import { writeLeave } from '../../src/wire/messages/user-events.ts'
import { Writer } from '../../src/wire/msgpack/writer.ts'
import { encodeTags } from '../../src/wire/tags.ts'
import { textOf, utf8 } from '../harness/text.ts'
import type { StressPool } from './pool.ts'
import { MADE_UP } from './pool-members.ts'

const FRAMING = { compression: false, label: new Uint8Array(0) }
const NAMES = 60
/** One in this many ends without a leave. */
const SILENT = 8
/** How many members receive a change directly. Gossip brings it to the others. */
const RECEIVERS = 3
const LAMPORT_FROM = 1_000
const VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5)

export class MadeUpMembers {
  changes = 0
  readonly #pool: StressPool
  readonly #socket: Socket
  readonly #incarnations = new Uint32Array(NAMES)
  readonly #here = new Set<number>()
  #lamportTime = LAMPORT_FROM

  private constructor(pool: StressPool, socket: Socket) {
    this.#pool = pool
    this.#socket = socket
    for (let i = 0; i < NAMES; i++) pool.visitors.add(nameOf(i))
    const from = { ip: '', port: 0 }
    const packetReader = new PacketReader(FRAMING, new Counters(), (type, packet, start, end) => {
      const ping = type === MESSAGE.ping ? readPing(packet, start, end) : undefined
      if (ping === undefined) return
      const number = Number(textOf(ping.node).slice(MADE_UP.length))
      if (this.#here.has(number)) socket.send(writeAck(ping.seqNo, null), from.port, from.ip)
    })
    socket.on('message', (packet, { address, port }) => {
      from.ip = address
      from.port = port
      packetReader.read(packet)
    })
    socket.on('error', () => undefined)
  }

  static async at(pool: StressPool, ip: string): Promise<MadeUpMembers> {
    const socket = createSocket('udp4')
    await new Promise<void>((resolve) => socket.bind(0, ip, resolve))
    return new MadeUpMembers(pool, socket)
  }

  /** One member comes or goes. */
  change(): void {
    this.changes += 1
    const number = this.#pool.random.below(NAMES)
    const receivers = this.#pool.pickSome(this.#pool.members, RECEIVERS)
    if (!this.#here.delete(number)) {
      this.#here.add(number)
      this.#incarnations[number] += 1
      return this.#say(this.#alive(number), receivers)
    }
    if (this.#pool.random.below(SILENT) > 0) this.#say(this.#leave(number), receivers)
  }

  /** Tells all members that all of these have left, also those that ended without a leave. */
  leaveAll(): void {
    this.#here.clear()
    for (let number = 0; number < NAMES; number++) {
      if (this.#incarnations[number] > 0) this.#say(this.#leave(number), this.#pool.members)
    }
  }

  close(): void {
    this.#socket.close()
  }

  #alive(number: number): Uint8Array {
    const { address, port } = this.#socket.address()
    const writer = new Writer()
    writeAlive(writer.reset(), {
      incarnation: this.#incarnations[number],
      name: utf8(nameOf(number)),
      address: Uint8Array.from(address.split('.').map(Number)),
      port,
      meta: encodeTags({ role: 'made-up' }, 5),
      versions: VERSIONS,
    })
    return writer.copy()
  }

  /** Serf's leave intent, and then memberlist's dead message. */
  #leave(number: number): Uint8Array {
    this.#lamportTime += 1
    const name = utf8(nameOf(number))
    const intent = new Writer()
    intent.reset().byte(MESSAGE.user)
    writeLeave(intent, { lamportTime: this.#lamportTime, name, prune: false })
    const dead = new Writer()
    writeSuspect(dead.reset(), MESSAGE.dead, {
      incarnation: this.#incarnations[number],
      name,
      from: name,
    })
    return makeCompound([intent.copy(), dead.copy()])
  }

  #say(packet: Uint8Array, members: StressPool['members']): void {
    for (const { address } of members) {
      const [ip, port] = address.split(':')
      this.#socket.send(packet, Number(port), ip)
    }
  }
}

function nameOf(number: number): string {
  return `${MADE_UP}${number}`
}
