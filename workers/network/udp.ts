/**
 * A member's UDP socket. It sends only to IP addresses, with a lookup function that returns them
 * synchronously. By default Node calls `dns.lookup` for every packet, which waits for libuv's
 * thread pool.
 */
import { createSocket, type Socket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import type { PacketEvents, Packets } from '../../src/mail/transport.ts'
import { LAN } from '../../src/options/defaults.ts'
import { Ipv6Zones } from './ipv6-zones.ts'

/** Sizes of the system's buffers in bytes. Packets wait there while an actor's turn runs. */
export interface UdpBuffers {
  receive: number
  send: number
}

const MAPPED_PREFIX = '::ffff:'
const MIN_BUFFER_BYTES = 64 * 1024

export class Udp implements Packets {
  readonly #events: PacketEvents
  readonly #zones: Ipv6Zones
  #socket: Socket | undefined
  readonly #buffers: UdpBuffers
  /** Whether the socket is dual-stack (bound to `::`). IPv4 addresses are then IPv4-mapped. */
  #isForBoth = false

  constructor(
    events: PacketEvents,
    zones = new Ipv6Zones(),
    buffers: UdpBuffers = { receive: LAN.udpReceiveBuffer, send: LAN.udpSendBuffer },
  ) {
    this.#buffers = buffers
    this.#events = events
    this.#zones = zones
  }

  /** Binds the socket to an IP address. Rejects with the system's error. */
  async bind(ip: string, port: number): Promise<void> {
    const family = isIPv6(ip) ? 6 : 4
    const socket = createSocket({
      type: family === 6 ? 'udp6' : 'udp4',
      lookup: (host, _options, done) => done(null, host, family),
    })
    await new Promise<void>((resolve, reject) => {
      socket.once('error', (error) => {
        socket.close()
        reject(error)
      })
      socket.bind({ address: ip, port, exclusive: true }, resolve)
    })
    socket.removeAllListeners('error')
    enlarge(this.#buffers.receive, (size) => socket.setRecvBufferSize(size))
    enlarge(this.#buffers.send, (size) => socket.setSendBufferSize(size))
    socket.on('error', (error) => this.#events.unsent(0, error))
    this.#zones.bind(ip)
    socket.on('message', (bytes, { address, port }) =>
      this.#events.packet(bytes, this.#zones.strip(plainIp(address)), port),
    )
    this.#socket = socket
    this.#isForBoth = ip === '::'
  }

  send(packet: Uint8Array, to: string, port: number, seqNo: number): void {
    const ip = this.#isForBoth && !to.includes(':') ? MAPPED_PREFIX + to : this.#zones.add(to)
    if (seqNo === 0) this.#socket?.send(packet, port, ip, this.#onSent)
    else {
      this.#socket?.send(packet, port, ip, (error) => {
        if (error !== null) this.#events.unsent(seqNo, error)
      })
    }
  }

  async close(): Promise<void> {
    const socket = this.#socket
    this.#socket = undefined
    if (socket !== undefined) await new Promise<void>((resolve) => socket.close(() => resolve()))
  }

  /** The shared callback for packets without a ping, which avoids an allocation per packet. */
  readonly #onSent = (error: Error | null): void => {
    if (error !== null) this.#events.unsent(0, error)
  }
}

/** A peer's address, with the IPv4-mapped prefix of a dual-stack socket removed. */
export function plainIp(address: string): string {
  return address.startsWith(MAPPED_PREFIX) ? address.slice(MAPPED_PREFIX.length) : address
}

/**
 * Sets the size of a buffer, halving it until the system accepts. Linux always accepts, but may set
 * less.
 */
function enlarge(wanted: number, set: (size: number) => void): void {
  for (let size = wanted; size >= MIN_BUFFER_BYTES; size = Math.floor(size / 2)) {
    try {
      set(size)
      return
    } catch {
      // Too large for this system.
    }
  }
}
