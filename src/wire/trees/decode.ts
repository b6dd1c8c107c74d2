/**
 * Decodes packets, streams and Serf messages to nested plain objects. Bytes that a member would
 * drop become a `malformed` object with the layer, the offset and the reason. Nothing throws, and
 * depth and size have the limits of a member.
 */
import { crc32 } from 'node:zlib'
import { CRC_BYTES, DECODE_LIMITS } from '../framing/framing.ts'
import { expand } from '../framing/lzw.ts'
import { SEALED_HEADER_BYTES } from '../framing/sliced-cipher.ts'
import { MESSAGE, SERF } from '../message-types.ts'
import {
  COMPRESS,
  MEMBERLIST_SPECS,
  PUSH_PULL_HEADER,
  PUSH_PULL_NODE,
  SERF_SPECS,
  type Spec,
  USER_HEADER,
} from '../messages/fields.ts'
import {
  type Body,
  type DecodeBudget,
  decodeBody,
  type Text,
  textBytes,
  textOf,
} from '../messages/table-codec.ts'
import { Malformed, Reader, UNFINISHED } from '../msgpack/reader.ts'
import { type Decryptor, decryptorsOf } from './encryption.ts'
import type { Carrier, SerfTree, Stopped, Tree } from './types.ts'

export interface DecodeOptions {
  /** Keys of 16, 24 or 32 bytes, or their base64. All are tried, in their order. */
  keys?: readonly (Uint8Array | string)[] | undefined
  /**
   * Label of the cluster, needed to decrypt replies on streams, which do not carry it. A label in
   * the bytes counts instead.
   */
  label?: Text | undefined
  /** Whether user messages are decoded as Serf's, or left as bytes. Default `serf`. */
  payloads?: 'serf' | 'bytes' | undefined
}

/** Names of memberlist's messages by type byte. */
export const MESSAGE_NAMES: Readonly<Record<number, string>> = {
  [MESSAGE.ping]: 'ping',
  [MESSAGE.indirectPing]: 'indirectPing',
  [MESSAGE.ack]: 'ackResp',
  [MESSAGE.nack]: 'nackResp',
  [MESSAGE.err]: 'err',
  [MESSAGE.suspect]: 'suspect',
  [MESSAGE.dead]: 'dead',
  [MESSAGE.alive]: 'alive',
}
/** Names of Serf's messages by type byte. */
export const SERF_NAMES = new Map<number, string>(Object.entries(SERF).map(([name, type]) => [type, name]))

const { depth: MAX_DEPTH, announced: MAX_ANNOUNCED_BYTES, members: MAX_NODES } = DECODE_LIMITS
/** Values of one packet or stream. A push/pull of 100,000 members has a million. */
const MAX_VALUES = 1 << 22

const PACKET_MESSAGES = new Set<number>([
  ...[MESSAGE.ping, MESSAGE.indirectPing, MESSAGE.ack, MESSAGE.nack],
  ...[MESSAGE.suspect, MESSAGE.alive, MESSAGE.dead, MESSAGE.user],
])
const STREAM_MESSAGES = new Set<number>([
  MESSAGE.ping,
  MESSAGE.ack,
  MESSAGE.err,
  MESSAGE.pushPull,
  MESSAGE.user,
])

/** Decodes a datagram. Throws InvalidArgument for wrong options, never for wrong bytes. */
export function decodePacket(bytes: Uint8Array, options: DecodeOptions = {}): Tree {
  return new Decoding('packet', options).whole(bytes)
}

/**
 * Decodes all bytes that one side of a stream sent. Throws InvalidArgument for wrong options,
 * never for wrong bytes.
 */
export function decodeStream(bytes: Uint8Array, options: DecodeOptions = {}): Tree {
  return new Decoding('stream', options).whole(bytes)
}

/**
 * Decodes a Serf message with its type byte: the payload of a user message, Serf's part of a
 * push/pull, or the payload of a response.
 */
export function decodeSerf(
  bytes: Uint8Array,
  { payloads = 'serf' }: Pick<DecodeOptions, 'payloads'> = {},
): SerfTree {
  return serf(bytes, 0, { values: MAX_VALUES, payloads })
}

function serf(bytes: Uint8Array, depth: number, budget: DecodeBudget): SerfTree {
  const name = SERF_NAMES.get(bytes[0])
  if (bytes.length === 0) return stopped('serf', bytes, 0, 'empty')
  if (name === undefined) return stopped('serf', bytes, 0, 'an unknown type')
  const fields: Body = {}
  const reader = new Reader().reset(bytes, 1)
  try {
    const body = decodeBody(SERF_SPECS[name], reader, budget, fields)
    if (bytes[0] !== SERF.relay) return { type: 'message', name, fields: body, ...restOf(bytes, reader.at) }
    if (depth === MAX_DEPTH) return stopped(name, bytes, reader.at, 'nested too deep')
    return { type: 'relay', fields: body, inner: serf(bytes.subarray(reader.at), depth + 1, budget) }
  } catch (error) {
    return stopped(name, bytes, reader.at, reasonOf(error), { type: 'message', name, fields })
  }
}

/** Decodes one packet or stream. */
class Decoding {
  readonly #carrier: Carrier
  readonly #decryptors: readonly Decryptor[]
  readonly #budget: DecodeBudget
  #label: Uint8Array
  #expandable: number

  constructor(carrier: Carrier, { keys = [], label = '', payloads = 'serf' }: DecodeOptions) {
    this.#carrier = carrier
    this.#decryptors = decryptorsOf(keys)
    this.#label = textBytes('label', label)
    this.#budget = { values: MAX_VALUES, payloads }
    this.#expandable = carrier === 'packet' ? DECODE_LIMITS.expandedPacket : DECODE_LIMITS.expandedStream
  }

  whole(bytes: Uint8Array): Tree {
    if (bytes.length === 0) return stopped(this.#carrier, bytes, 0, 'empty')
    if (bytes[0] !== MESSAGE.label) return this.#sealed(bytes)
    const end = 2 + (bytes[1] ?? 0)
    if (bytes.length < 2 || bytes[1] === 0) return stopped('label', bytes, 1, 'a label of no bytes')
    if (bytes.length < end) return stopped('label', bytes, bytes.length, UNFINISHED)
    this.#label = bytes.slice(2, end)
    return { type: 'label', label: textOf(this.#label), inner: this.#sealed(bytes.subarray(end)) }
  }

  #sealed(bytes: Uint8Array): Tree {
    if (this.#carrier === 'stream')
      return bytes[0] === MESSAGE.encrypt ? this.#sealedStream(bytes) : this.#readPlain(bytes)
    const opened = bytes[0] <= 1 ? this.#open(bytes, this.#label) : undefined
    if (opened !== undefined) return opened
    const tree = this.#readPlain(bytes)
    if (tree.type !== 'malformed' || bytes[0] > 1) return tree
    // An encrypted packet begins with its version, 0 or 1. These are also the types of
    // ping and indirect ping.
    const count = this.#decryptors.length
    const doubt = count === 0 ? 'or sealed, and no key was given' : `and none of ${count} keys opens it`
    return { ...tree, reason: `${tree.reason}, ${doubt}` }
  }

  #sealedStream(bytes: Uint8Array): Tree {
    if (bytes.length < SEALED_HEADER_BYTES) return stopped('encrypt', bytes, bytes.length, UNFINISHED)
    const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(1)
    const end = SEALED_HEADER_BYTES + length
    if (length > MAX_ANNOUNCED_BYTES) return stopped('encrypt', bytes, 1, 'too large')
    if (bytes.length < end) return stopped('encrypt', bytes, bytes.length, UNFINISHED)
    const extra = new Uint8Array(SEALED_HEADER_BYTES + this.#label.length)
    extra.set(bytes.subarray(0, SEALED_HEADER_BYTES))
    extra.set(this.#label, SEALED_HEADER_BYTES)
    const opened = this.#open(bytes.subarray(SEALED_HEADER_BYTES, end), extra)
    if (opened !== undefined) return opened
    return stopped('encrypt', bytes, SEALED_HEADER_BYTES, `none of ${this.#decryptors.length} keys opens it`)
  }

  #open(sealed: Uint8Array, extra: Uint8Array): Tree | undefined {
    for (const [keyIndex, open] of this.#decryptors.entries()) {
      const opened = open(sealed, extra)
      if (opened === undefined) continue
      const { version, nonce, plain } = opened
      return {
        type: 'encrypt',
        carrier: this.#carrier,
        version,
        keyIndex,
        nonce,
        inner: this.#readPlain(plain),
      }
    }
    return undefined
  }

  /** The content inside label and encryption. Packets may have a checksum here. */
  #readPlain(bytes: Uint8Array): Tree {
    if (this.#carrier === 'stream') return this.#readLayer(bytes, MAX_DEPTH - 1)
    if (bytes[0] !== MESSAGE.crc) return this.#readLayer(bytes, 0)
    if (bytes.length < CRC_BYTES) return stopped('hasCrc', bytes, bytes.length, UNFINISHED)
    const announced = new DataView(bytes.buffer, bytes.byteOffset).getUint32(1)
    const inside = bytes.subarray(CRC_BYTES)
    const tree: Tree = { type: 'hasCrc', inner: this.#readLayer(inside, 0) }
    const right = crc32(inside)
    if (announced === right) return tree
    return stopped(
      'hasCrc',
      bytes,
      1,
      `the checksum is ${hex32(announced)} and must be ${hex32(right)}`,
      tree,
    )
  }

  /**
   * `depth` counts the layers around it. A stream may have one compression and nothing else, so it
   * begins at the last level.
   */
  #readLayer(bytes: Uint8Array, depth: number): Tree {
    if (bytes.length === 0) return stopped('message', bytes, 0, 'empty')
    const [type] = bytes
    const isPacket = this.#carrier === 'packet'
    if (type === MESSAGE.compress) return this.#compressed(bytes, depth)
    if (type === MESSAGE.compound && isPacket) return this.#compound(bytes, depth)
    if (!(isPacket ? PACKET_MESSAGES : STREAM_MESSAGES).has(type))
      return stopped('message', bytes, 0, `a message of type ${type} has no place here`)
    if (type === MESSAGE.user) {
      if (!isPacket) return this.#userStream(bytes)
      return { type: 'user', payload: this.#payload(bytes.subarray(1)) }
    }
    return type === MESSAGE.pushPull ? this.#pushPull(bytes) : this.#message(bytes)
  }

  #compressed(bytes: Uint8Array, depth: number): Tree {
    if (depth >= MAX_DEPTH) return stopped('compress', bytes, 0, 'nested too deep')
    const reader = new Reader().reset(bytes, 1)
    const body: Body = {}
    try {
      decodeBody(COMPRESS, reader, this.#budget, body)
    } catch (error) {
      return stopped('compress', bytes, reader.at, reasonOf(error))
    }
    if ((body.Algo ?? 0) !== 0) return stopped('compress', bytes, 1, 'an unknown algorithm')
    const data = body.Buf instanceof Uint8Array ? body.Buf : new Uint8Array(0)
    const plain = expand(data, this.#expandable)
    if (plain === undefined)
      return stopped(
        'compress',
        bytes,
        reader.at,
        `malformed, or above ${this.#expandable} bytes when expanded`,
      )
    this.#expandable -= plain.length
    // The decompressed bytes are part of a larger buffer, which should not be retained.
    return { type: 'compress', plainLength: plain.length, inner: this.#readLayer(plain.slice(), depth + 1) }
  }

  #compound(bytes: Uint8Array, depth: number): Tree {
    if (depth >= MAX_DEPTH) return stopped('compound', bytes, 0, 'nested too deep')
    const count = bytes[1] ?? 0
    let at = 2 + 2 * count
    if (at > bytes.length) return stopped('compound', bytes, bytes.length, UNFINISHED)
    const parts: Tree[] = []
    for (let i = 0; i < count; i++) {
      const length = (bytes[2 + 2 * i] << 8) | bytes[3 + 2 * i]
      if (at + length > bytes.length) {
        const reason = `${count - i} of ${count} parts are cut off`
        return stopped('compound', bytes, at, reason, { type: 'compound', parts })
      }
      parts.push(this.#readLayer(bytes.subarray(at, at + length), depth + 1))
      at += length
    }
    return { type: 'compound', parts, ...restOf(bytes, at) }
  }

  #message(bytes: Uint8Array): Tree {
    const name = MESSAGE_NAMES[bytes[0]]
    const reader = new Reader().reset(bytes, 1)
    const fields: Body = {}
    try {
      const body = decodeBody(MEMBERLIST_SPECS[name], reader, this.#budget, fields)
      return { type: 'message', name, fields: body, ...restOf(bytes, reader.at) }
    } catch (error) {
      return stopped(name, bytes, reader.at, reasonOf(error), { type: 'message', name, fields })
    }
  }

  #userStream(bytes: Uint8Array): Tree {
    const head = this.#head(bytes, USER_HEADER, 'userStream')
    if ('type' in head) return head
    const { header, at } = head
    const length = Number(header?.UserMsgLen ?? 0)
    if (length < 0 || length > MAX_ANNOUNCED_BYTES)
      return stopped('userStream', bytes, 1, `a message of ${length} bytes`)
    const end = at + length
    const payload = this.#payload(bytes.subarray(at, end))
    const tree: Tree = { type: 'userStream', header, payload, ...restOf(bytes, end) }
    return end <= bytes.length ? tree : stopped('userStream', bytes, bytes.length, UNFINISHED, tree)
  }

  #pushPull(bytes: Uint8Array): Tree {
    const head = this.#head(bytes, PUSH_PULL_HEADER, 'pushPull')
    if ('type' in head) return head
    const { header, at } = head
    const count = Number(header?.Nodes ?? 0)
    const stateLength = Number(header?.UserStateLen ?? 0)
    if (count < 0 || count > MAX_NODES) return stopped('pushPull', bytes, 1, `${count} members`)
    if (stateLength < 0 || stateLength > MAX_ANNOUNCED_BYTES)
      return stopped('pushPull', bytes, 1, `a user state of ${stateLength} bytes`)
    const reader = new Reader().reset(bytes, at)
    const nodes: (Body | null)[] = []
    try {
      while (nodes.length < count) nodes.push(decodeBody(PUSH_PULL_NODE, reader, this.#budget))
    } catch (error) {
      const partial: Tree = { type: 'pushPull', header, nodes, userState: new Uint8Array(0) }
      return stopped('pushPull', bytes, reader.at, reasonOf(error), partial)
    }
    const end = reader.at + stateLength
    const userState = this.#payload(bytes.subarray(reader.at, end))
    const tree: Tree = { type: 'pushPull', header, nodes, userState, ...restOf(bytes, end) }
    return end <= bytes.length ? tree : stopped('pushPull', bytes, bytes.length, UNFINISHED, tree)
  }

  /** The header of a push/pull or of a user message on a stream, and where it ends. */
  #head(bytes: Uint8Array, spec: Spec, layer: string): { header: Body | null; at: number } | Stopped<Tree> {
    const reader = new Reader().reset(bytes, 1)
    try {
      return { header: decodeBody(spec, reader, this.#budget), at: reader.at }
    } catch (error) {
      return stopped(layer, bytes, reader.at, reasonOf(error))
    }
  }

  #payload(bytes: Uint8Array): Uint8Array | SerfTree {
    const isSerf = this.#budget.payloads === 'serf' && bytes.length > 0
    return isSerf ? serf(bytes, 0, this.#budget) : bytes.slice()
  }
}

function stopped<Whole>(
  layer: string,
  bytes: Uint8Array,
  at: number,
  reason: string,
  partial?: Whole,
): Stopped<Whole> {
  const offset = Math.min(at, bytes.length)
  const stop: Stopped<Whole> = { type: 'malformed', layer, offset, reason, bytes }
  return partial === undefined ? stop : { ...stop, partial }
}

function restOf(bytes: Uint8Array, end: number): { rest?: Uint8Array } {
  return end < bytes.length ? { rest: bytes.slice(end) } : {}
}

/** The reason of a Malformed. Any other error is a bug and is rethrown. */
function reasonOf(error: unknown): string {
  if (error instanceof Malformed) return error.reason
  throw error
}

function hex32(value: number): string {
  return value.toString(16).padStart(8, '0')
}
