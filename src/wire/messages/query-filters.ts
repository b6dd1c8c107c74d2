/** The filters of a query, which select its recipients. Each is a type byte and a msgpack value. */

import { decodeText } from '../../util/bytes.ts'
import { Malformed, Reader } from '../msgpack/reader.ts'
import { Writer } from '../msgpack/writer.ts'
import { indexesOf, keysOf, recordReader, TAG_FILTER } from './fields.ts'

const KIND = { names: 0, tag: 1 } as const
/**
 * Limits for the filters of a query and the names of a filter. No valid message has room for more.
 */
const MAX_FILTERS = 256
const MAX_NAMES = 4_096

const READER = new Reader()
const { Expr, Tag } = keysOf(TAG_FILTER)
const TAG_FIELDS = recordReader(TAG_FILTER)
const TAG_FIELD = indexesOf(TAG_FILTER)
const TOO_MANY = new Malformed('more filters or names than are read')

export type Filter =
  | { kind: 'names'; names: readonly string[] }
  | { kind: 'tag'; tag: string; pattern: string }

/** Selects members by name; none for an empty list. */
export function encodeNameFilter(names: readonly string[]): Uint8Array {
  const writer = new Writer()
  writer.byte(KIND.names)
  writer.array(names.length)
  for (const name of names) writer.text(name)
  return writer.copy()
}

/** Selects members by a pattern that may match anywhere in the value of a tag. */
export function encodeTagFilter(tag: string, pattern: string): Uint8Array {
  const writer = new Writer()
  writer.byte(KIND.tag)
  writer.map(2)
  writer.key(Expr)
  writer.text(pattern)
  writer.key(Tag)
  writer.text(tag)
  return writer.copy()
}

/**
 * Reads the filters of a query. Undefined if one is malformed: the query then matches no member.
 */
export function readFilters(bytes: Uint8Array): readonly Filter[] | undefined {
  try {
    if (bytes.length === 0) return []
    const list = READER.reset(bytes)
    const count = list.array()
    if (count > MAX_FILTERS) return undefined
    const items: Uint8Array[] = []
    for (let i = 0; i < count; i++) items.push(list.rawView())
    return items.map(readFilter)
  } catch (error) {
    if (error instanceof Malformed) return undefined
    throw error
  }
}

const UNKNOWN_FILTER = new Malformed('an empty or unknown filter')

function readFilter(item: Uint8Array): Filter {
  const reader = READER.reset(item, 1)
  // An empty filter crashes Serf 0.9.
  if (item[0] === KIND.names) return { kind: 'names', names: readNames(reader) }
  if (item[0] === KIND.tag) return readTagFilter(reader)
  throw UNKNOWN_FILTER
}

function readNames(reader: Reader): string[] {
  const count = reader.array()
  if (count > MAX_NAMES) throw TOO_MANY
  return Array.from({ length: count }, () => text(reader))
}

function readTagFilter(reader: Reader): Filter {
  let tag = ''
  let pattern = ''
  TAG_FIELDS.begin(reader)
  for (let field = TAG_FIELDS.next(reader); field >= 0; field = TAG_FIELDS.next(reader)) {
    if (field === TAG_FIELD.Expr) pattern = text(reader)
    else tag = text(reader)
  }
  return { kind: 'tag', tag, pattern }
}

function text(reader: Reader): string {
  return decodeText(reader.rawView())
}
