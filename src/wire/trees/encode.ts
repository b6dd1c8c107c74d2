/**
 * Encodes the objects of `decode.ts`, byte-identical to memberlist and Serf. Invalid objects throw
 * InvalidArgument.
 */
import { crc32 } from 'node:zlib'
import { EMPTY } from '../../util/bytes.ts'
import { compress } from '../framing/lzw.ts'
import { wrapCompressed } from '../framing/packet.ts'
import { MESSAGE, SERF } from '../message-types.ts'
import {
  MEMBERLIST_SPECS,
  PUSH_PULL_HEADER,
  PUSH_PULL_NODE,
  SERF_SPECS,
  type Spec,
  USER_HEADER,
} from '../messages/fields.ts'
import { type Body, encodeBody, isBody, textBytes, written, wrong } from '../messages/table-codec.ts'
import { type DecodeOptions, MESSAGE_NAMES, SERF_NAMES } from './decode.ts'
import { encryptWith } from './encryption.ts'
import type { SerfTree, Tree } from './types.ts'

/** The keys and the label to encrypt with, as for decoding. */
export type EncodeOptions = Pick<DecodeOptions, 'keys' | 'label'>

const MAX_PARTS = 255
const MAX_PART_BYTES = 65_535
const NONCE_BYTES = 12
const TYPES = new Map(Object.entries(MESSAGE_NAMES).map(([type, name]) => [name, Number(type)]))
const SERF_TYPES = new Map([...SERF_NAMES].map(([type, name]) => [name, type]))

/**
 * Encodes a packet or a stream. A decoded Serf message round-trips to the same bytes. Compression,
 * checksum and padding are recomputed, and a `malformed` layer is written as its bytes. Missing
 * fields are omitted, and readers treat them as zero.
 */
export function encodeTree(tree: Tree, { keys = [], label = '' }: EncodeOptions = {}): Uint8Array {
  return new Encoding(keys, textBytes('label', label)).encode(tree)
}

/** Encodes a Serf message with its type byte. */
export function encodeSerf(tree: SerfTree): Uint8Array {
  if (tree.type === 'malformed') return tree.bytes
  if (tree.type === 'relay')
    return joined(message(SERF.relay, SERF_SPECS.relay, tree.fields), encodeSerf(tree.inner))
  const type = SERF_TYPES.get(tree.name)
  if (type === undefined) throw wrong('name', tree.name, [...SERF_TYPES.keys()].join(', '))
  return joined(message(type, SERF_SPECS[tree.name], tree.fields), tree.rest ?? EMPTY)
}

class Encoding {
  readonly #keys: readonly (Uint8Array | string)[]
  #label: Uint8Array

  constructor(keys: readonly (Uint8Array | string)[], label: Uint8Array) {
    this.#keys = keys
    this.#label = label
  }

  encode(tree: Tree): Uint8Array {
    switch (tree.type) {
      case 'label':
        return this.#labelled(tree)
      case 'encrypt':
        return this.#sealed(tree)
      case 'hasCrc':
        return withCrc(this.encode(tree.inner))
      case 'compress':
        return wrapCompressed(compress(this.encode(tree.inner)))
      case 'compound':
        return joined(compound(tree.parts.map((part) => this.encode(part))), tree.rest ?? EMPTY)
      case 'user':
        return joined(Uint8Array.of(MESSAGE.user), payload(tree.payload))
      case 'userStream': {
        const head = message(MESSAGE.user, USER_HEADER, tree.header)
        return joined(head, payload(tree.payload), tree.rest ?? EMPTY)
      }
      case 'pushPull': {
        const head = message(MESSAGE.pushPull, PUSH_PULL_HEADER, tree.header)
        const nodes = written((writer) => {
          for (const node of tree.nodes) encodeBody(PUSH_PULL_NODE, node, writer)
        })
        return joined(head, nodes, payload(tree.userState), tree.rest ?? EMPTY)
      }
      case 'message': {
        const type = TYPES.get(tree.name)
        if (type === undefined) throw wrong('name', tree.name, [...TYPES.keys()].join(', '))
        return joined(message(type, MEMBERLIST_SPECS[tree.name], tree.fields), tree.rest ?? EMPTY)
      }
      case 'malformed':
        return tree.bytes
      default:
        throw wrong('type', typeIn(tree), 'the type of a layer or a message')
    }
  }

  #labelled({ label, inner }: Extract<Tree, { type: 'label' }>): Uint8Array {
    const bytes = textBytes('label', label)
    if (bytes.length === 0 || bytes.length > 255) throw wrong('label', label, '1 to 255 bytes')
    this.#label = bytes
    return joined(Uint8Array.of(MESSAGE.label, bytes.length), bytes, this.encode(inner))
  }

  #sealed({ carrier, version, keyIndex, nonce, inner }: Extract<Tree, { type: 'encrypt' }>): Uint8Array {
    if (!(nonce instanceof Uint8Array && nonce.length === NONCE_BYTES))
      throw wrong('nonce', nonce, '12 bytes')
    if (version !== 0 && version !== 1) throw wrong('version', version, '0 or 1')
    const plain = this.encode(inner)
    if (carrier === 'packet')
      return encryptWith(this.#keys, keyIndex, { version, nonce, plain }, () => this.#label)
    const head = new Uint8Array(5)
    head[0] = MESSAGE.encrypt
    const sealed = encryptWith(this.#keys, keyIndex, { version, nonce, plain }, (length) => {
      new DataView(head.buffer).setUint32(1, length)
      return joined(head, this.#label)
    })
    return joined(head, sealed)
  }
}

/** For untyped callers, who may pass anything. */
function typeIn(tree: unknown): unknown {
  return isBody(tree) ? tree.type : tree
}

/** Accepts up to 255 parts for tests. Members send at most 127, which every Serf release reads. */
function compound(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length > MAX_PARTS) throw wrong('parts', parts.length, `at most ${MAX_PARTS} parts`)
  const head = new Uint8Array(2 + 2 * parts.length)
  head[0] = MESSAGE.compound
  head[1] = parts.length
  for (const [i, { length }] of parts.entries()) {
    if (length > MAX_PART_BYTES) throw wrong(`parts[${i}]`, length, `at most ${MAX_PART_BYTES} bytes`)
    head[2 + 2 * i] = length >> 8
    head[3 + 2 * i] = length & 255
  }
  return joined(head, ...parts)
}

function withCrc(inner: Uint8Array): Uint8Array {
  const packet = joined(Uint8Array.of(MESSAGE.crc, 0, 0, 0, 0), inner)
  new DataView(packet.buffer).setUint32(1, crc32(inner))
  return packet
}

function payload(value: Uint8Array | SerfTree): Uint8Array {
  return value instanceof Uint8Array ? value : encodeSerf(value)
}

function message(type: number, spec: Spec, fields: Body | null): Uint8Array {
  return written((writer) => {
    writer.byte(type)
    encodeBody(spec, fields, writer)
  })
}

function joined(...parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0))
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.length
  }
  return whole
}
