/** Thousands of members behind one socket, which announces them to one real member and answers its pings. */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { Counters } from '../../src/util/counters.ts'
import { makeCompound, PacketReader } from '../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { writeAlive, writeSuspect } from '../../src/wire/messages/claim.ts'
import { readPing, writeAck } from '../../src/wire/messages/pings.ts'
import { Writer } from '../../src/wire/msgpack/writer.ts'
import { utf8 } from '../harness/text.ts'

const CLAIMS_PER_PACKET = 15
const VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5)

interface CrowdMember {
  readonly name: string
  status: 'alive' | 'failed'
  incarnation: number
}

export class Crowd {
  readonly members: readonly CrowdMember[]
  readonly #socket: Socket
  readonly #own: { address: Uint8Array; port: number }
  readonly #writer = new Writer()
  #claims: Uint8Array[] = []

  private constructor(size: number, socket: Socket) {
    this.members = Array.from({ length: size }, (_, i) => ({
      name: `member-${i}`,
      status: 'alive',
      incarnation: 1,
    }))
    this.#socket = socket
    const { address, port } = socket.address()
    this.#own = { address: Uint8Array.from(address.split('.').map(Number)), port }
    const framing = { compression: false, label: new Uint8Array(0) }
    const reader = new PacketReader(framing, new Counters(), (type, packet, start, end) => {
      const ping = type === MESSAGE.ping ? readPing(packet, start, end) : undefined
      if (ping !== undefined) socket.send(writeAck(ping.seqNo, null))
    })
    socket.on('message', (packet) => reader.read(packet))
    socket.on('error', () => undefined)
  }

  /** `target` is the `ip:port` of the real member. */
  static async start(size: number, ownIp: string, target: string): Promise<Crowd> {
    const socket = createSocket('udp4').bind(0, ownIp)
    await once(socket, 'listening')
    const [ip, port] = target.split(':')
    socket.connect(Number(port), ip)
    await once(socket, 'connect')
    return new Crowd(size, socket)
  }

  /** A live member fails, and a failed one returns. */
  change(member: CrowdMember): void {
    member.status = member.status === 'alive' ? 'failed' : 'alive'
    if (member.status === 'alive') member.incarnation += 1
    this.announce(member)
  }

  /** Adds the status of a member to the next packet. A failure counts only for a known member. */
  announce({ name, status, incarnation }: CrowdMember, { isKnown = true } = {}): void {
    const about = { name: utf8(name), incarnation }
    if (status === 'alive' || !isKnown) {
      writeAlive(this.#writer.reset(), {
        ...about,
        ...this.#own,
        meta: new Uint8Array(0),
        versions: VERSIONS,
      })
      this.#claims.push(this.#writer.copy())
    }
    if (status === 'failed') {
      writeSuspect(this.#writer.reset(), MESSAGE.dead, { ...about, from: utf8('peer') })
      this.#claims.push(this.#writer.copy())
    }
    if (this.#claims.length >= CLAIMS_PER_PACKET) this.flush()
  }

  flush(): void {
    if (this.#claims.length > 0) this.#socket.send(makeCompound(this.#claims))
    this.#claims = []
  }

  close(): void {
    this.#socket.close()
  }
}
