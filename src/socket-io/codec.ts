/**
 * The payload of a message between Socket.IO servers: the sender's ID, the message in plain
 * MessagePack, and for most broadcasts the packet as Socket.IO has encoded it. The ID comes first so
 * that a server can skip its own messages without decoding them.
 */
import { Packr } from 'msgpackr'
import { InvalidArgument } from '../errors/errors.ts'
import { Reader } from '../wire/msgpack/reader.ts'

export const SERVER_ID_BYTES = 16
/** Far beyond real data, and far below a stack overflow. */
const MAX_DEPTH = 500
/** A buffer up to this size is kept for the next message. */
const MAX_SCRATCH_BYTES = 1024 * 1024

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true })
const reader = new Reader()
let scratch = Buffer.alloc(0)

/**
 * The result is valid until the next call, which suffices because `publish()` copies it. Throws
 * InvalidArgument for a circular value.
 */
export function encode(serverId: string, message: object, text = ''): Uint8Array {
  const packed = packr.pack(plain(message, 1))
  const textAt = SERVER_ID_BYTES + packed.length
  const length = textAt + Buffer.byteLength(text)
  const target = length <= scratch.length ? scratch : Buffer.allocUnsafeSlow(length)
  if (length <= MAX_SCRATCH_BYTES) scratch = target
  target.write(serverId, 'latin1')
  target.set(packed, SERVER_ID_BYTES)
  target.write(text, textAt)
  return target.subarray(0, length)
}

export function senderOf(payload: Uint8Array): string {
  return bufferOf(payload).toString('latin1', 0, SERVER_ID_BYTES)
}

/** Binary values become Buffers, as they do between a client and a server. */
export function decode<Message>(payload: Uint8Array): { message: Message; text: Buffer } {
  const body = bufferOf(payload).subarray(SERVER_ID_BYTES)
  // msgpackr trusts every length, and compiles code for some extensions. This check rejects both.
  reader.reset(body).skip('timestamps', MAX_DEPTH + 1)
  return { message: packr.unpack(body.subarray(0, reader.at)), text: body.subarray(reader.at) }
}

function bufferOf({ buffer, byteOffset, byteLength }: ArrayBufferView): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}

/**
 * Reduces a value to what Socket.IO's parser sends: JSON and binary data. A client then receives
 * the same value whichever server it is connected to. Valid dates are kept for `serverSideEmit()`.
 */
function plain(value: unknown, depth: number): unknown {
  if (typeof value === 'function' || typeof value === 'symbol') return undefined
  if (typeof value !== 'object' || value === null) return value
  if (depth > MAX_DEPTH)
    throw new InvalidArgument(`socket.io: a value is circular, or nested ${MAX_DEPTH} levels deep`)
  if (Array.isArray(value)) return value.map((item) => plain(item, depth + 1))
  if (ArrayBuffer.isView(value)) return bufferOf(value)
  if (value instanceof ArrayBuffer) return Buffer.from(value)
  if (value instanceof Date && !Number.isNaN(value.getTime())) return value
  const json: unknown = 'toJSON' in value && typeof value.toJSON === 'function' ? value.toJSON() : value
  if (json !== value) return plain(json, depth + 1)
  // A Map, because msgpackr gives keys such as `constructor` a meaning in an object.
  const properties = new Map<string, unknown>()
  for (const [name, inner] of Object.entries(value)) {
    const reduced = plain(inner, depth + 1)
    if (reduced !== undefined) properties.set(name, reduced)
  }
  return properties
}
