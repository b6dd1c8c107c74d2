/**
 * A tap stands in front of a node, at an address that the node advertises. It forwards every packet
 * and stream, and records them.
 *
 *     peers  --->  tap  --->  node          packets: one way only, since a node sends its own directly to its peers
 *     peers  <-->  tap  <-->  node          streams: both ways
 *
 * With a tap in front of two nodes, everything that each of them sends passes one of the taps.
 */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer, type Server } from 'node:net'
import type { TestContext } from 'node:test'
import { freePort, freshIp } from '../networks/addresses.ts'

export class WireTap {
  /** The address at which peers reach the node. */
  readonly address: string
  /** The packets for the node. */
  readonly packets: Buffer[] = []
  /** What peers have written on streams that they opened, one entry for each stream. */
  readonly requests: Buffer[] = []
  /** What the node has written on the same streams. */
  readonly replies: Buffer[] = []
  /**
   * If set, connections are accepted but nothing is forwarded, as by a proxy in front of
   * a dead node.
   */
  isSilent = false
  /** The number of connections accepted in that state. */
  unanswered = 0

  private constructor(address: string) {
    this.address = address
  }

  /** Opens a tap in front of `target`, an `ip:port` that may not be in use yet. */
  static async start(t: Pick<TestContext, 'after'>, target: string): Promise<WireTap> {
    const ip = freshIp()
    const port = await freePort(ip)
    const tap = new WireTap(`${ip}:${port}`)
    const [targetIp, targetPort] = target.split(':')
    const socket = tap.#relayPackets(targetIp, Number(targetPort)).bind(port, ip)
    const server = tap.#relayStreams(targetIp, Number(targetPort)).listen(port, ip)
    t.after(() => {
      socket.close()
      server.close()
    })
    await Promise.all([once(socket, 'listening'), once(server, 'listening')])
    return tap
  }

  #relayPackets(ip: string, port: number): Socket {
    const socket = createSocket('udp4')
    socket.on('message', (packet) => {
      this.packets.push(packet)
      if (!this.isSilent) socket.send(packet, port, ip)
    })
    return socket
  }

  #relayStreams(ip: string, port: number): Server {
    return createServer({ allowHalfOpen: true }, (peer) => {
      if (this.isSilent) {
        this.unanswered += 1
        peer.resume().on('error', () => peer.destroy())
        return
      }
      const node = connect({ host: ip, port, allowHalfOpen: true })
      const index = this.requests.push(Buffer.alloc(0)) - 1
      this.replies.push(Buffer.alloc(0))
      peer.on('data', (bytes) => {
        this.requests[index] = Buffer.concat([this.requests[index], bytes])
      })
      node.on('data', (bytes) => {
        this.replies[index] = Buffer.concat([this.replies[index], bytes])
      })
      peer.pipe(node).pipe(peer)
      peer.on('error', () => node.destroy())
      node.on('error', () => peer.destroy())
      peer.on('close', () => node.destroy())
    })
  }
}

/**
 * The type bytes of all messages in a packet and of its layers, as far as they can be read
 * without decompression.
 */
export function typesIn(packet: Buffer): number[] {
  const [type, count] = packet
  if (type === TYPE.crc) return [type, ...typesIn(packet.subarray(5))]
  if (type !== TYPE.compound) return [type]
  const types: number[] = [type]
  let at = 2 + 2 * count
  for (let part = 0; part < count; part++) {
    const length = packet.readUInt16BE(2 + 2 * part)
    types.push(...typesIn(packet.subarray(at, at + length)))
    at += length
  }
  return types
}

/** The type bytes of memberlist that are needed here. */
export const TYPE = {
  ping: 0,
  ack: 2,
  alive: 4,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  crc: 12,
} as const
