/**
 * The limit for Node.js: frames of a length, an ID and a payload between two main threads, with one
 * write for each turn. There is no flow control, and payloads share the memory of their read.
 */
import { connect, createServer, type Socket } from 'node:net'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import {
  type Address,
  Bytes,
  listen,
  type Open,
  type Outgoing,
  PendingRequests,
  whenReady,
} from './client.ts'

const HEADER_BYTES = 8
const MAX_JOINED_BYTES = 65_536
/** The ID of a published message. */
const NO_ID = 0
const KEY = Buffer.alloc(32, 9)
const SUITE = { ciphers: 'TLS_AES_128_GCM_SHA256', minVersion: 'TLSv1.3' } as const

type OnFrame = (id: number, payload: Buffer) => void

class Connection {
  readonly #socket: Socket
  readonly #onFrame: OnFrame
  #unsent: Buffer[] = []
  #unsentBytes = 0
  #partialHeader: Buffer | undefined
  #partial: { id: number; payload: Buffer; filled: number } | undefined

  constructor(socket: Socket, onFrame: OnFrame) {
    this.#socket = socket
    this.#onFrame = onFrame
    // The other process is killed at the end.
    socket.setNoDelay(true).on('error', () => undefined)
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
  }

  send(id: number, outgoing: Outgoing): void {
    const payload = typeof outgoing === 'string' ? Buffer.from(outgoing) : outgoing
    const header = Buffer.allocUnsafe(HEADER_BYTES)
    header.writeUInt32BE(payload.length)
    header.writeUInt32BE(id, 4)
    if (this.#unsentBytes === 0) setImmediate(() => this.#flush())
    this.#unsent.push(header, payload)
    this.#unsentBytes += HEADER_BYTES + payload.length
  }

  #flush(): void {
    const areSmall = this.#unsentBytes < MAX_JOINED_BYTES || this.#unsent.length > 64
    if (areSmall) this.#socket.write(Buffer.concat(this.#unsent, this.#unsentBytes))
    else {
      this.#socket.cork()
      for (const piece of this.#unsent) this.#socket.write(piece)
      this.#socket.uncork()
    }
    this.#unsent = []
    this.#unsentBytes = 0
  }

  #read(received: Buffer): void {
    const chunk = this.#partialHeader ? Buffer.concat([this.#partialHeader, received]) : received
    this.#partialHeader = undefined
    let at = this.#fill(chunk, 0)
    while (chunk.length - at >= HEADER_BYTES) {
      const length = chunk.readUInt32BE(at)
      const id = chunk.readUInt32BE(at + 4)
      at += HEADER_BYTES
      if (at + length <= chunk.length) {
        this.#onFrame(id, chunk.subarray(at, at + length))
        at += length
      } else {
        this.#partial = { id, payload: Buffer.allocUnsafe(length), filled: 0 }
        at = this.#fill(chunk, at)
      }
    }
    if (at < chunk.length) this.#partialHeader = chunk.subarray(at)
  }

  /** Continues a payload that spans reads, and returns the offset after it. */
  #fill(chunk: Buffer, at: number): number {
    const partial = this.#partial
    if (partial === undefined) return at
    const count = chunk.copy(partial.payload, partial.filled, at)
    partial.filled += count
    if (partial.filled === partial.payload.length) {
      this.#partial = undefined
      this.#onFrame(partial.id, partial.payload)
    }
    return at + count
  }
}

export function bare(protocol: 'TCP' | 'TLS'): Open {
  const dial = ({ ip: host, port }: Address): Socket =>
    protocol === 'TCP'
      ? connect(port, host)
      : connectTls({
          host,
          port,
          ...SUITE,
          pskCallback: () => ({ psk: KEY, identity: 'bench' }),
          checkServerIdentity: () => undefined,
        })
  return async ({ index, ip, onRequest, onMessage }) => {
    const accept = (socket: Socket) => {
      const connection: Connection = new Connection(socket, (id, payload) => {
        if (id === NO_ID) onMessage(new Bytes(payload))
        else whenReady(onRequest(new Bytes(payload)), (response) => connection.send(id, response))
      })
    }
    const server =
      protocol === 'TCP'
        ? createServer(accept)
        : createTlsServer({ ...SUITE, pskCallback: () => KEY }, accept)
    const pending = new PendingRequests()
    const onResponse: OnFrame = (id, payload) => pending.resolve(id, payload)
    let connections: (Connection | undefined)[] = []
    return {
      port: await listen(server, ip),
      connect(all) {
        connections = all.map((one, i) => (i === index ? undefined : new Connection(dial(one), onResponse)))
      },
      request: (to, payload) => pending.add((id) => connections[to]?.send(id, payload)),
      publish(payload) {
        for (const connection of connections) connection?.send(NO_ID, payload)
        return undefined
      },
    }
  }
}
