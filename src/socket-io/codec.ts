/**
 * The payload of a message between Socket.IO servers: the sender's ID, the message in plain
 * MessagePack, and for most broadcasts the packet as Socket.IO has encoded it.
 */
import { Packr } from 'msgpackr'
import { InvalidArgument } from '../errors/errors.ts'
import { MessageTooLarge } from '../errors/links.ts'
import { messageOf } from '../util/error-text.ts'
import { assertWithinLimits, MAX_LEVELS, PlainDecoder } from '../wire/msgpack/plain-decoder.ts'
import { correct, isExactKey, substitute } from './corrections.ts'
import { ID_BYTES, isOperation, isRecord, isWireMessage, type WireMessage } from './protocol.ts'

const MiB = 2 ** 20
/** The limit of `publish()`, which would report it too late for an error response. */
const MAX_MESSAGE_BYTES = 16 * MiB
/** For the arrays and objects at the decoder's last level, each of which travels as `[json]`. */
const MAX_JSON_LENGTH = 2 * MiB
/** A buffer up to this size is kept for the next message. */
const MAX_SCRATCH_BYTES = MiB

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true })
const decoder = new PlainDecoder({ mapsAsObjects: true, copyBuffers: true })
let scratch = Buffer.alloc(0)

export interface Decoded {
  readonly message: WireMessage
  readonly text: string
}

/** What one message contains. */
interface Tally {
  /** The length of its JSON texts. */
  jsonLength: number
  needsCorrections?: true
}

/**
 * The result is valid until the next call, which suffices because `publish()` copies it. Throws if
 * the message is circular, or beyond a limit of its receivers.
 */
export function encode(id: string, message: WireMessage, text = ''): Buffer {
  const packed = packr.pack(text !== '' && hasPlainRooms(message) ? message : reduce(message))
  const textAt = ID_BYTES + packed.length
  const length = textAt + Buffer.byteLength(text)
  if (length > MAX_MESSAGE_BYTES) throw new MessageTooLarge('publish', length, MAX_MESSAGE_BYTES)
  assertDecodable(packed)
  const target = length <= scratch.length ? scratch : Buffer.allocUnsafeSlow(length)
  if (length <= MAX_SCRATCH_BYTES) scratch = target
  target.write(id, 'latin1')
  target.set(packed, ID_BYTES)
  target.write(text, textAt)
  return target.subarray(0, length)
}

export function senderOf(payload: Uint8Array): string {
  return bufferOf(payload).toString('latin1', 0, ID_BYTES)
}

/**
 * Binary values become Buffers, as they do between a client and a server. The result shares no memory
 * with the payload. Throws for any other payload.
 */
export function decode(payload: Uint8Array): Decoded {
  const body = bufferOf(payload).subarray(ID_BYTES)
  const { value, length } = decoder.decodeFirst(body)
  const text = body.toString(undefined, length)
  let message = value
  if (isRecord(message) && typeof message.corrections === 'string')
    message = correct(message, JSON.parse(counted(message.corrections, { jsonLength: 0 })))
  if (isRecord(message) && message.hasJson === true) parseJson(message, 1, { jsonLength: 0 })
  if (!isWireMessage(message, text.length > 0)) throw new InvalidArgument('unknown type or fields')
  return { message, text }
}

/** Beside a packet in text, only the names of rooms come from the application. */
function hasPlainRooms(message: WireMessage): boolean {
  const isText = (room: unknown) => typeof room === 'string' && room.isWellFormed()
  return (
    isOperation(message) && message.data.opts.rooms.every(isText) && message.data.opts.except.every(isText)
  )
}

function reduce(message: WireMessage): unknown {
  const tally: Tally = { jsonLength: 0 }
  const exact = plain(message, 1, tally)
  const [reduced, corrections] = tally.needsCorrections ? substitute(exact) : [exact]
  if (!(reduced instanceof Map)) return reduced
  if (tally.jsonLength > 0) reduced.set('hasJson', true)
  if (corrections !== undefined)
    reduced.set('corrections', counted(JSON.stringify(corrections), { jsonLength: 0 }))
  return reduced
}

function bufferOf({ buffer, byteOffset, byteLength }: ArrayBufferView): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}

function counted(json: string, tally: Tally): string {
  tally.jsonLength += json.length
  if (tally.jsonLength > MAX_JSON_LENGTH) throw new InvalidArgument('the message has too many nested values')
  return json
}

/**
 * Reduces a value to what Socket.IO's parser sends: JSON and binary data. Valid dates are kept for
 * `serverSideEmit()`.
 */
function plain(value: unknown, depth: number, tally: Tally): unknown {
  if (typeof value === 'function' || typeof value === 'symbol') return undefined
  // Applications with large integers define `BigInt.prototype.toJSON`.
  if (typeof value === 'bigint' && 'toJSON' in BigInt.prototype) return JSON.parse(JSON.stringify(value))
  if (typeof value === 'string' && !value.isWellFormed()) tally.needsCorrections = true
  if (typeof value !== 'object' || value === null) return value
  if (depth === MAX_LEVELS) return [counted(JSON.stringify(value) ?? 'null', tally)]
  if (Array.isArray(value)) return value.map((item) => plain(item, depth + 1, tally))
  if (ArrayBuffer.isView(value)) return bufferOf(value)
  if (value instanceof ArrayBuffer) return Buffer.from(value)
  if (value instanceof Date && !Number.isNaN(value.getTime())) return value
  const json: unknown = 'toJSON' in value && typeof value.toJSON === 'function' ? value.toJSON() : value
  if (json !== value) return plain(json, depth, tally)
  // A Map, because msgpackr gives keys such as `constructor` a meaning in an object.
  const properties = new Map<string, unknown>()
  for (const [name, inner] of Object.entries(value)) {
    const reduced = plain(inner, depth + 1, tally)
    if (!isExactKey(name)) tally.needsCorrections = true
    if (reduced !== undefined) properties.set(name, reduced)
  }
  return properties
}

/** Replaces each `[json]` inside a decoded value. */
function parseJson(value: Record<string, unknown>, depth: number, tally: Tally): void {
  for (const [name, inner] of Object.entries(value)) {
    if (!isRecord(inner) || Buffer.isBuffer(inner)) continue
    if (depth + 1 < MAX_LEVELS) parseJson(inner, depth + 1, tally)
    else value[name] = JSON.parse(counted(String(inner[0]), tally))
  }
}

function assertDecodable(packed: Uint8Array): void {
  try {
    assertWithinLimits(packed)
  } catch (error) {
    throw new InvalidArgument(messageOf(error))
  }
}
