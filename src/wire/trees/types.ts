/**
 * Packets, streams and Serf messages as plain objects, as `decode.ts` returns and
 * `encode.ts` takes them.
 */
import { type Body, isBody, type Text } from '../messages/table-codec.ts'

/** A layer or a message, with its content. `rest` holds any surplus bytes after a message. */
export type Tree =
  | { type: 'label'; label: Text; inner: Tree }
  /** Decrypted with the key at `keyIndex` of `keys`. */
  | { type: 'encrypt'; carrier: Carrier; version: 0 | 1; keyIndex: number; nonce: Uint8Array; inner: Tree }
  | { type: 'hasCrc'; inner: Tree }
  /** `plainLength` is the length after decompression. Encoding does not need it. */
  | { type: 'compress'; plainLength?: number; inner: Tree }
  | { type: 'compound'; parts: Tree[]; rest?: Uint8Array }
  /** A user message of a packet, with Serf's message if it was decoded. */
  | { type: 'user'; payload: Uint8Array | SerfTree }
  | { type: 'userStream'; header: Body | null; payload: Uint8Array | SerfTree; rest?: Uint8Array }
  | {
      type: 'pushPull'
      header: Body | null
      nodes: (Body | null)[]
      userState: Uint8Array | SerfTree
      rest?: Uint8Array
    }
  | { type: 'message'; name: string; fields: Body | null; rest?: Uint8Array }
  | Stopped<Tree>

/** A Serf message. A relay contains another one. */
export type SerfTree =
  | { type: 'message'; name: string; fields: Body | null; rest?: Uint8Array }
  | { type: 'relay'; fields: Body | null; inner: SerfTree }
  | Stopped<SerfTree>

/** Bytes that could not be decoded. A member drops them. */
export interface Stopped<Whole> {
  type: 'malformed'
  /** `packet`, `stream`, the type of a layer, or the name of a message. */
  layer: string
  /** Where decoding stopped, from the first byte of `bytes`. */
  offset: number
  reason: string
  /** All bytes of the layer. Encoding returns them unchanged. */
  bytes: Uint8Array
  /** What was decoded before that. */
  partial?: Whole
}

export type Carrier = 'packet' | 'stream'

/** A position at which decoding stopped. */
export interface Stop {
  /** The layers from the outside in, such as `compress`, `compound[2]`, `alive`. */
  layers: string[]
  /** From the first byte of the innermost layer. */
  offset: number
  reason: string
}

/** A hostile packet can have tens of thousands. */
const MAX_STOPS = 100

/** The first 100 positions at which decoding stopped; none if every byte was decoded. */
export function stopsIn(tree: Tree | SerfTree): Stop[] {
  const stops: Stop[] = []
  walk(tree, [], stops)
  return stops
}

function walk(tree: Tree | SerfTree, outer: readonly string[], stops: Stop[]): void {
  if (stops.length >= MAX_STOPS) return
  if (tree.type === 'malformed') {
    const layers = [...outer, tree.layer]
    if (tree.partial !== undefined) walk(tree.partial, outer, stops)
    stops.push({ layers, offset: tree.offset, reason: tree.reason })
    return
  }
  const here = [...outer, tree.type === 'message' ? tree.name : tree.type]
  if ('inner' in tree) walk(tree.inner, here, stops)
  if (tree.type === 'compound')
    for (const [i, part] of tree.parts.entries()) walk(part, [...outer, `compound[${i}]`], stops)
  if ((tree.type === 'user' || tree.type === 'userStream') && isTree(tree.payload))
    walk(tree.payload, here, stops)
  if (tree.type === 'pushPull' && isTree(tree.userState)) walk(tree.userState, here, stops)
}

function isTree(payload: Uint8Array | SerfTree): payload is SerfTree {
  return isBody(payload)
}

/**
 * Converts an object for printing and JSON: bytes to `{ hex }`, bigints to strings, tables to
 * objects without a prototype.
 */
export function toJson(value: unknown): unknown {
  if (value instanceof Uint8Array) return { hex: hex(value) }
  if (typeof value === 'bigint') return value.toString()
  if (Array.isArray(value)) return value.map(toJson)
  if (value instanceof Map) return plain([...value].map(([name, inner]) => [nameOf(name), inner]))
  return isBody(value) ? plain(Object.entries(value)) : value
}

function plain(entries: [name: string, value: unknown][]): object {
  const object: Record<string, unknown> = Object.create(null)
  for (const [name, value] of entries) object[name] = toJson(value)
  return object
}

function nameOf(name: unknown): string {
  return name instanceof Uint8Array ? `0x${hex(name)}` : String(name)
}

function hex(bytes: Uint8Array): string {
  let text = ''
  for (const byte of bytes) text += byte.toString(16).padStart(2, '0')
  return text
}
