/**
 * Frames outgoing packets, and unwraps received packets into their messages. Reading is not
 * recursive, and depth and size are limited.
 */
import { crc32 } from 'node:zlib'
import type { Counters } from '../../util/counters.ts'
import { MESSAGE } from '../message-types.ts'
import { COMPRESS, indexesOf, keysOf, recordReader } from '../messages/fields.ts'
import { type Reader, readMessage } from '../msgpack/reader.ts'
import { Writer } from '../msgpack/writer.ts'
import {
  type Checksum,
  COMPOUND,
  CRC_BYTES,
  DECODE_LIMITS,
  type Framing,
  incomingEncryption,
  LABEL_OVERHEAD_BYTES,
  labelBytes,
  outgoingEncryption,
  writeLabel,
} from './framing.ts'
import { SEAL_HEADER_BYTES, sealedLength } from './keyring.ts'
import { compress, expand } from './lzw.ts'

const { Algo, Buf } = keysOf(COMPRESS)
/** The only algorithm. */
const LZW = 0
const COMPRESSED = recordReader(COMPRESS)
const COMPRESSED_FIELD = indexesOf(COMPRESS)

/**
 * Builds the packet for one message. Each layer is written in place, without intermediate copies.
 */
export function writePacket(
  message: Uint8Array,
  crc: Checksum,
  framing: Framing,
  mayCompress = true,
): Uint8Array {
  const inner = framing.compression && mayCompress ? compressed(message) : message
  const encryption = outgoingEncryption(framing)
  const label = labelBytes(framing)
  const crcBytes = crc === 'crc' ? CRC_BYTES : 0
  if (label + crcBytes === 0 && encryption === undefined) return inner
  const plain = crcBytes + inner.length
  const plainAt = encryption === undefined ? label : label + SEAL_HEADER_BYTES
  const length = encryption === undefined ? plain : sealedLength(plain, encryption.version)
  const packet = new Uint8Array(label + length)
  packet.set(inner, plainAt + crcBytes)
  if (crc === 'crc') {
    packet[plainAt] = MESSAGE.crc
    new DataView(packet.buffer).setUint32(plainAt + 1, crc32(inner))
  }
  encryption?.keyring.seal(packet, label, plain, encryption.version, framing.label)
  writeLabel(packet, framing)
  return packet
}

/** Caches the last compressed message, because a gossip round sends one to several members. */
let last: { message: Uint8Array; wrapped: Uint8Array } | undefined

/** The message compressed if that is shorter, otherwise unchanged. */
function compressed(message: Uint8Array): Uint8Array {
  if (last === undefined || Buffer.compare(last.message, message) !== 0)
    last = { message: new Uint8Array(message), wrapped: wrapCompressed(compress(message)) }
  return last.wrapped.length < message.length ? last.wrapped.slice() : message
}

/** The compress message that holds LZW data. */
export function wrapCompressed(data: Uint8Array): Uint8Array {
  const writer = new Writer()
  writer.byte(MESSAGE.compress)
  writer.map(2)
  writer.key(Algo)
  writer.uint(LZW)
  writer.key(Buf)
  writer.raw(data)
  return writer.copy()
}

/** One message made of 1 to 127 others, each with its type byte and at most 65,535 bytes long. */
export function makeCompound(parts: readonly Uint8Array[]): Uint8Array {
  const head = COMPOUND.overhead + COMPOUND.perPart * parts.length
  const compound = new Uint8Array(parts.reduce((length, part) => length + part.length, head))
  compound[0] = MESSAGE.compound
  compound[1] = parts.length
  let at = head
  parts.forEach((part, i) => {
    compound[2 + 2 * i] = part.length >> 8
    compound[3 + 2 * i] = part.length & 255
    compound.set(part, at)
    at += part.length
  })
  return compound
}

/** Receives a message: its type, and its body from `start` to `end`. */
export type PacketSink = (type: number, bytes: Uint8Array, start: number, end: number) => void

/**
 * Why a packet seems to come from another cluster. It is logged, because misconfiguration looks the
 * same.
 */
export type PacketRefusal = 'label' | 'decrypt'

/** A part of a compound that has not been read yet. */
interface Layer {
  bytes: Uint8Array
  start: number
  end: number
  depth: number
}

/** The label of a received packet; empty if it is missing or truncated. */
export function labelOf(packet: Uint8Array): Uint8Array {
  const end = packet[0] === MESSAGE.label && packet.length >= 2 ? LABEL_OVERHEAD_BYTES + packet[1] : 0
  return packet.subarray(Math.min(LABEL_OVERHEAD_BYTES, end), end)
}

/**
 * Reads packets and passes each message to the sink. Malformed ones are counted in `drops` by
 * reason; nothing is thrown.
 */
export class PacketReader {
  readonly #framing: Framing
  readonly #drops: Counters
  readonly #sink: PacketSink
  readonly #refused: (reason: PacketRefusal, packet: Uint8Array) => void
  readonly #layers: Layer[] = []
  #expanded = 0

  constructor(
    framing: Framing,
    drops: Counters,
    sink: PacketSink,
    refused: (reason: PacketRefusal, packet: Uint8Array) => void = () => undefined,
  ) {
    this.#framing = framing
    this.#drops = drops
    this.#sink = sink
    this.#refused = refused
  }

  read(packet: Uint8Array): void {
    const start = this.#afterLabel(packet)
    if (start < 0) return this.#refuse('label', packet)
    const encryption = incomingEncryption(this.#framing)
    const plain = encryption?.keyring.open(packet.subarray(start), this.#framing.label)
    if (plain !== undefined) this.#readPlain(plain, 0)
    else if (encryption?.verifyIncoming) this.#refuse('decrypt', packet)
    else this.#readPlain(packet, start)
  }

  /** Reads the content inside label and encryption. */
  #readPlain(bytes: Uint8Array, start: number): void {
    let at = start
    if (bytes[at] === MESSAGE.crc) {
      if (!this.#hasRightCrc(bytes, at)) return
      at += CRC_BYTES
    }
    this.#expanded = 0
    this.#readLayer(bytes, at, bytes.length, 0)
    // The parts of a compound are stacked with the first on top, so that messages keep their order.
    for (let layer = this.#layers.pop(); layer !== undefined; layer = this.#layers.pop()) {
      this.#readLayer(layer.bytes, layer.start, layer.end, layer.depth)
    }
  }

  #drop(reason: string): void {
    this.#drops.add(`drop.${reason}`)
  }

  #refuse(reason: PacketRefusal, packet: Uint8Array): void {
    this.#drop(reason)
    this.#refused(reason, packet)
  }

  /** Where the label ends; -1 if it is not the label of this cluster. */
  #afterLabel(packet: Uint8Array): number {
    const { label, skipInboundLabelCheck } = this.#framing
    const hasLabel = packet[0] === MESSAGE.label
    if (skipInboundLabelCheck) return hasLabel ? -1 : 0
    const length = hasLabel ? packet[1] : 0
    const isWhole =
      !hasLabel || (packet.length >= 2 && length > 0 && packet.length >= LABEL_OVERHEAD_BYTES + length)
    const isOurs =
      length === label.length && label.every((byte, i) => packet[LABEL_OVERHEAD_BYTES + i] === byte)
    if (!isWhole || !isOurs) return -1
    return hasLabel ? LABEL_OVERHEAD_BYTES + length : 0
  }

  #hasRightCrc(packet: Uint8Array, start: number): boolean {
    const isWhole = packet.length - start >= CRC_BYTES
    const announced = isWhole ? new DataView(packet.buffer, packet.byteOffset).getUint32(start + 1) : 0
    if (isWhole && announced === crc32(packet.subarray(start + CRC_BYTES))) return true
    this.#drop('crc')
    return false
  }

  #readLayer(bytes: Uint8Array, start: number, end: number, depth: number): void {
    if (start >= end) this.#drop('empty')
    else if (bytes[start] === MESSAGE.compound) this.#unpack(bytes, start + 1, end, depth + 1)
    else if (bytes[start] === MESSAGE.compress) this.#expand(bytes, start + 1, end, depth + 1)
    else this.#sink(bytes[start], bytes, start + 1, end)
  }

  #unpack(bytes: Uint8Array, start: number, end: number, depth: number): void {
    const count = start < end ? bytes[start] : -1
    const partsAt = start + 1 + 2 * count
    if (count < 0 || partsAt > end || depth > DECODE_LIMITS.depth) {
      this.#drop(depth > DECODE_LIMITS.depth ? 'depth' : 'compound')
      return
    }
    const first = this.#layers.length
    let at = partsAt
    for (let i = 0; i < count; i++) {
      const length = (bytes[start + 1 + 2 * i] << 8) | bytes[start + 2 + 2 * i]
      if (at + length > end) {
        this.#drops.add('drop.compound', count - i)
        break
      }
      this.#layers.push({ bytes, start: at, end: at + length, depth })
      at += length
    }
    reverse(this.#layers, first)
  }

  #expand(bytes: Uint8Array, start: number, end: number, depth: number): void {
    if (depth > DECODE_LIMITS.depth) {
      this.#drop('depth')
      return
    }
    const data = readCompressed(bytes, start, end)
    if (data === undefined) {
      this.#drop('compress')
      return
    }
    const expanded = expand(data, DECODE_LIMITS.expandedPacket - this.#expanded)
    if (expanded === undefined) {
      this.#drop('compress')
      return
    }
    this.#expanded += expanded.length
    this.#readLayer(expanded, 0, expanded.length, depth)
  }
}

/**
 * Reverses what was pushed from `first` on. The layers are a stack, and parts are read in
 * their order.
 */
function reverse(layers: Layer[], first: number): void {
  for (let low = first, high = layers.length - 1; low < high; low++, high--) {
    const layer = layers[low]
    layers[low] = layers[high]
    layers[high] = layer
  }
}

/** The LZW data in a compress message; undefined if it is malformed or uses another algorithm. */
export function readCompressed(bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
  const message = { algorithm: LZW, data: bytes.subarray(0, 0) }
  const isRead = readMessage(message, bytes, start, end, compressedFields)
  return isRead && message.algorithm === LZW ? message.data : undefined
}

function compressedFields(message: { algorithm: number; data: Uint8Array }, reader: Reader): void {
  COMPRESSED.begin(reader)
  for (let field = COMPRESSED.next(reader); field >= 0; field = COMPRESSED.next(reader)) {
    if (field === COMPRESSED_FIELD.Algo) message.algorithm = reader.uint(255)
    else message.data = reader.rawView()
  }
}
