/** Sends plain memberlist pings to one member, and measures the times until its acks. */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { readAck, writePing } from '../../src/wire/messages/pings.ts'
import { ipv4Bytes, plainPacketReader } from './messages.ts'
import { utf8 } from './text.ts'

export interface PingTarget {
  name: string
  /** As `ip:port`. */
  address: string
}

export class Pinger {
  readonly socket: Socket
  /** For each ack: when its ping was sent, by `performance.now()`, and the round-trip time. */
  readonly acks: { sentAt: number; ms: number }[] = []
  sent = 0
  readonly #pending = new Map<number, number>()
  readonly #send: (seqNo: number) => void

  private constructor(socket: Socket, target: PingTarget, sourceName: string) {
    this.socket = socket
    const [ip, port] = target.address.split(':')
    const own = socket.address()
    const fields = {
      node: utf8(target.name),
      sourceAddress: ipv4Bytes(own.address),
      sourcePort: own.port,
      sourceNode: utf8(sourceName),
    }
    this.#send = (seqNo) => {
      const ping = writePing({ seqNo, ...fields })
      this.#pending.set(seqNo, performance.now())
      socket.send(ping, Number(port), ip)
    }
    let receivedAt = 0
    const reader = plainPacketReader((type, packet, start, end) => {
      const seqNo = type === MESSAGE.ack ? (readAck(packet, start, end)?.seqNo ?? 0) : 0
      const sentAt = this.#pending.get(seqNo)
      if (sentAt !== undefined) this.acks.push({ sentAt, ms: receivedAt - sentAt })
      this.#pending.delete(seqNo)
    })
    socket.on('message', (packet) => {
      receivedAt = performance.now()
      reader.read(packet)
    })
  }

  static async open(target: PingTarget, { sourceIp = '127.0.0.1', sourceName = '' } = {}): Promise<Pinger> {
    const socket = createSocket('udp4').bind(0, sourceIp)
    await once(socket, 'listening')
    return new Pinger(socket, target, sourceName)
  }

  ping(): void {
    this.sent += 1
    this.#send(this.sent)
  }

  close(): void {
    this.socket.close()
  }
}
