/**
 * Outgoing TCP connections, by ID. The detector uses only these; `tcp-server.ts` adds a listener
 * for gossip.
 */
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net'
import { MAX_UNREAD_LINK_BYTES } from '../../src/mail/link-window.ts'
import type { StreamEvents, Streams } from '../../src/mail/transport.ts'
import { Ipv6Zones } from './ipv6-zones.ts'
import { keepReadingAfterWriteErrors } from './write-errors.ts'

/**
 * A write behind this many unsent bytes closes the connection. A push/pull is a single write, and a
 * link stays within its window unless the peer sends credit for bytes that it has not read.
 */
const MAX_UNSENT_BYTES = MAX_UNREAD_LINK_BYTES

export class TcpConnections implements Streams {
  readonly #events: StreamEvents
  readonly #sockets = new Map<number, Socket>()
  readonly zones: Ipv6Zones

  constructor(events: StreamEvents, zones = new Ipv6Zones()) {
    this.#events = events
    this.zones = zones
  }

  /** Not supported: see `tcp-server.ts`. */
  listen(): Promise<number> {
    return Promise.reject(new Error('these connections are dialled, not accepted'))
  }

  /** Connects to an IP address. `options` are passed to the socket. */
  dial(stream: number, ip: string, port: number, options: Partial<TcpNetConnectOpts> = {}): Socket {
    const socket = connect({
      host: this.zones.add(ip),
      port,
      // The peer may half-close a push/pull while this side is still writing.
      allowHalfOpen: true,
      noDelay: true,
      ...options,
      // If Node denies network access, this option would crash the process. Without it, the socket
      // just fails.
      ...(options.localAddress !== undefined && isNetRefused() && { localAddress: undefined }),
    })
    this.adopt(stream, socket)
    socket.once('connect', () => this.#events.connected(stream))
    return socket
  }

  write(stream: number, bytes: Uint8Array): void {
    const socket = this.#sockets.get(stream)
    if (socket === undefined) return
    if (socket.writableLength > MAX_UNSENT_BYTES) socket.destroy(new Error('the peer does not read'))
    else socket.write(bytes)
  }

  /** Writes the pieces with one system call. Returns whether the kernel has taken all bytes so far. */
  writev(stream: number, pieces: readonly Uint8Array[]): boolean {
    const socket = this.#sockets.get(stream)
    if (pieces.length === 1) this.write(stream, pieces[0])
    else {
      socket?.cork()
      for (const piece of pieces) this.write(stream, piece)
      socket?.uncork()
    }
    return socket?.writableLength === 0 && !socket.destroyed
  }

  /**
   * Half-closes once everything is written. The connection closes when the peer has done so too.
   */
  end(stream: number): void {
    // The socket is not destroyed here. With unread bytes of the peer, the system would discard
    // data that the peer has not read yet.
    this.#sockets.get(stream)?.end()
  }

  destroy(stream: number): void {
    this.#sockets.get(stream)?.destroy()
    this.#sockets.delete(stream)
  }

  async close(): Promise<void> {
    for (const stream of [...this.#sockets.keys()]) this.destroy(stream)
  }

  /** Adds an open socket under this number. */
  adopt(stream: number, socket: Socket): void {
    this.#sockets.set(stream, socket)
    keepReadingAfterWriteErrors(socket)
    let error = ''
    socket.on('error', (reason) => {
      error = reason.message
    })
    socket.on('data', (bytes) => this.#events.data(stream, bytes))
    socket.once('end', () => {
      if (this.#sockets.get(stream) === socket) this.#events.closed(stream, socket.errored?.message ?? '')
    })
    socket.once('close', () => {
      if (this.#sockets.get(stream) !== socket) return
      this.#sockets.delete(stream)
      if (!socket.readableEnded)
        this.#events.closed(stream, error === '' ? 'the connection was closed' : error)
    })
  }
}

/**
 * Whether the process runs with `--permission` and without `--allow-net`. Only newer versions of
 * Node know the latter.
 */
export function isNetRefused(): boolean {
  return process.permission?.has('net') === false && process.allowedNodeEnvironmentFlags.has('--allow-net')
}
