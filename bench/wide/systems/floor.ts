/**
 * The floor: a length, a number and the payload on a bare socket, with one write for each turn. It has
 * the AES-GCM records of links and the same codecs, but no timeouts, flow control, headers or membership.
 */
import { createCipheriv, createDecipheriv, createSecretKey } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type OnReadOpts, Socket } from 'node:net'
import { HOST } from '../../../test/support/processes/brokers.ts'
import { listen, type Outgoing, whenReady } from '../../messaging/clients/client.ts'
import type { Row } from '../rows.ts'
import { codecOf, handlerOf, isBinary, KEY, partsOf, type Value } from '../values.ts'
import type { Open, Operation } from './system.ts'

const CIPHER = 'aes-256-gcm'
const SECRET = createSecretKey(KEY, 'base64')
const [LENGTH_BYTES, HEADER_BYTES, TAG_BYTES] = [4, 8, 16]
const RECORD_BYTES = 2 ** 16
/** A stream waits for its socket after so many bytes. */
const MAX_UNSENT_BYTES = 2 ** 18
/** Smaller writes are joined, and larger buffers are freed at once, as links do. */
const SMALL_BYTES = 2_048
/** More than the calls in flight of any row. */
const CALL_IDS = 1_024

const readBuffer = Buffer.allocUnsafeSlow(2 ** 18)
let writeBuffer = Buffer.allocUnsafeSlow(2 ** 20)

type OnFrame = (id: number, payload: Buffer, channel: Channel) => void

/** Node.js 20 has no `transfer()`. */
function free({ buffer, length }: Buffer): void {
  if (length > SMALL_BYTES && length === buffer.byteLength) Object(buffer).transfer?.(0)
}

/** Cuts chunks into the pieces that follow a length each. A piece is valid only during its call. */
class Splitter {
  readonly #onPiece: (piece: Buffer) => void
  #partial = Buffer.allocUnsafeSlow(RECORD_BYTES)
  #filled = 0

  constructor(onPiece: (piece: Buffer) => void) {
    this.#onPiece = onPiece
  }

  add(chunk: Buffer): void {
    for (let at = 0; at < chunk.length; ) {
      const start = at + LENGTH_BYTES
      const end = this.#filled === 0 && start <= chunk.length ? start + chunk.readUInt32BE(at) : Infinity
      if (end <= chunk.length) this.#onPiece(chunk.subarray(start, end))
      at = end <= chunk.length ? end : this.#collect(chunk, at)
    }
  }

  /** Returns the offset after the bytes that it has taken. */
  #collect(chunk: Buffer, at: number): number {
    const hasLength = this.#filled >= LENGTH_BYTES
    const wanted = LENGTH_BYTES + (hasLength ? this.#partial.readUInt32BE() : 0)
    if (wanted > this.#partial.length) this.#partial = Buffer.concat([this.#partial], wanted)
    const copied = chunk.copy(
      this.#partial,
      this.#filled,
      at,
      Math.min(chunk.length, at + wanted - this.#filled),
    )
    this.#filled += copied
    if (hasLength && this.#filled === wanted) {
      this.#filled = 0
      this.#onPiece(this.#partial.subarray(LENGTH_BYTES, wanted))
    }
    return at + copied
  }
}

class Nonces {
  readonly #nonce = Buffer.alloc(12)
  #count = 0

  next(): Buffer {
    this.#nonce.writeUInt32BE(this.#count++, 8)
    return this.#nonce
  }
}

export class Channel {
  readonly socket: Socket
  unsentBytes = 0
  readonly #sentNonces = new Nonces()
  #ids: number[] = []
  #payloads: Outgoing[] = []

  constructor(socketOf: (onread: OnReadOpts) => Socket, onFrame: OnFrame) {
    const nonces = new Nonces()
    const frames = new Splitter((frame) => onFrame(frame.readUInt32BE(), frame.subarray(LENGTH_BYTES), this))
    const records = new Splitter((record) => {
      const decipher = createDecipheriv(CIPHER, SECRET, nonces.next()).setAuthTag(record.subarray(-TAG_BYTES))
      const plain = decipher.update(record.subarray(0, -TAG_BYTES))
      decipher.final()
      frames.add(plain)
      free(plain)
    })
    const callback = (length: number): boolean => {
      records.add(readBuffer.subarray(0, length))
      return true
    }
    // The other process can end first.
    this.socket = socketOf({ buffer: readBuffer, callback }).on('error', () => undefined)
  }

  /** `isLone`: no other frame will join it, so it need not wait for the end of the turn. */
  send(id: number, payload: Outgoing, isLone = false): void {
    if (this.#ids.length === 0) (isLone ? queueMicrotask : setImmediate)(this.flush)
    this.#ids.push(id)
    this.#payloads.push(payload)
    this.unsentBytes += HEADER_BYTES + payload.length
  }

  readonly flush = (): void => {
    if (this.#ids.length === 0) return
    const plain = this.#takeFrames()
    const pieces: Buffer[] = []
    for (let at = 0; at < plain.length; at += RECORD_BYTES) {
      const cipher = createCipheriv(CIPHER, SECRET, this.#sentNonces.next())
      const sealed = cipher.update(plain.subarray(at, at + RECORD_BYTES))
      cipher.final()
      const length = Buffer.allocUnsafe(LENGTH_BYTES)
      length.writeUInt32BE(sealed.length + TAG_BYTES)
      pieces.push(length, sealed, cipher.getAuthTag())
    }
    if (plain.length < SMALL_BYTES) return void this.socket.write(Buffer.concat(pieces))
    this.socket.cork()
    for (const piece of pieces) this.socket.write(piece, () => free(piece))
    this.socket.uncork()
  }

  #takeFrames(): Buffer {
    // A character takes at most three bytes.
    if (writeBuffer.length < 3 * this.unsentBytes) writeBuffer = Buffer.allocUnsafeSlow(3 * this.unsentBytes)
    let at = 0
    for (let i = 0; i < this.#ids.length; i++) {
      const [payload, start] = [this.#payloads[i], at + HEADER_BYTES]
      const length =
        typeof payload === 'string' ? writeBuffer.write(payload, start) : payload.copy(writeBuffer, start)
      writeBuffer.writeUInt32BE(LENGTH_BYTES + length, at)
      writeBuffer.writeUInt32BE(this.#ids[i], at + LENGTH_BYTES)
      at = start + length
    }
    this.#ids = []
    this.#payloads = []
    this.unsentBytes = 0
    return writeBuffer.subarray(0, at)
  }
}

/** Node.js has no `onread` for an accepted socket, so its handle moves into a new one. */
export function withOnread(accepted: Socket, onread: OnReadOpts): Socket {
  const handle: unknown = Reflect.get(accepted, '_handle')
  Reflect.set(accepted, '_handle', null)
  return Reflect.construct(Socket, [{ handle, onread }])
}

export async function dial(port: number, onFrame: OnFrame): Promise<Channel> {
  const channel = new Channel((onread) => connect({ host: HOST, port, noDelay: true, onread }), onFrame)
  await once(channel.socket, 'connect')
  return channel
}

/** Bytes get a buffer of their own, since the program may keep them. */
async function copyingCodecOf(row: Row) {
  const { encode, decode } = await codecOf(row)
  const keepsBytes = isBinary(row)
  return { encode, decode: (payload: Buffer) => (keepsBytes ? Buffer.from(payload) : decode(payload)) }
}

async function responderOf(row: Row, value: Value): Promise<OnFrame> {
  const { encode, decode } = await copyingCodecOf(row)
  const respond = handlerOf(row, (payload: Buffer) => encode(decode(payload)))
  if (!row.parts)
    return (id, payload, channel) =>
      whenReady(respond(payload), (response) => channel.send(id, response, row.batch === 1))
  return async (id, _, channel) => {
    for await (const part of partsOf(row, value)) {
      channel.send(id, encode(part))
      if (channel.unsentBytes < MAX_UNSENT_BYTES) continue
      channel.flush()
      if (channel.socket.writableNeedDrain) await once(channel.socket, 'drain')
    }
  }
}

async function callerOf(row: Row, port: number): Promise<Operation> {
  const { encode, decode } = await copyingCodecOf(row)
  const { parts = 1 } = row
  const pending: ((response: unknown) => void)[] = []
  let received = 0
  const channel = await dial(port, (id, payload) => {
    const response = decode(payload)
    if (++received % parts === 0) pending[id](response)
  })
  return (value, index) =>
    new Promise((resolve) => {
      pending[index % CALL_IDS] = resolve
      channel.send(index % CALL_IDS, row.parts ? '' : encode(value), row.batch === 1)
    })
}

export const open: Open = async () => {
  let onFrame: OnFrame = () => undefined
  const server = createServer({ pauseOnConnect: true, noDelay: true }, (accepted) => {
    new Channel((onread) => withOnread(accepted, onread), onFrame)
  })
  return {
    port: await listen(server, HOST),
    async serve(row, value) {
      onFrame = await responderOf(row, value)
    },
    async listen(row, onMessage) {
      const { decode } = await copyingCodecOf(row)
      const handler = handlerOf(row, (payload: Buffer) => onMessage(decode(payload)))
      onFrame = (_, payload) => handler(payload)
    },
    caller: (row, ports) => callerOf(row, ports[1]),
    async publisher(row, ports) {
      const { encode } = await codecOf(row)
      const channels = await Promise.all(ports.slice(1).map((port) => dial(port, () => undefined)))
      return (value) => {
        const payload = encode(value)
        for (const channel of channels) channel.send(0, payload)
      }
    },
  }
}
