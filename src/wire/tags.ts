/** Tags, which Serf encodes in the meta of a member. */

import { decodeText } from '../util/bytes.ts'
import { Malformed, Reader } from './msgpack/reader.ts'
import { Writer } from './msgpack/writer.ts'

/** First byte of encoded tags. Meta without it is the value of `role` alone. */
const TAGS_MAGIC_BYTE = 255
/** memberlist's limit for encoded tags (`MetaMaxSize`). */
export const MAX_TAGS_BYTES = 512
/** Before this version of Serf's protocol, members have only the tag `role`. */
export const MIN_TAGS_PROTOCOL = 3
/** Joins the values that the processes of a shared member have for one tag. */
export const TAG_SEPARATOR = ','

/**
 * The values of a tag. A shared member joins the different values of its processes with commas, so
 * `'8080,8081'` returns `['8080', '8081']`. A missing tag has no values.
 */
export function tagValues(tag: string | undefined): string[] {
  return tag === undefined ? [] : tag.split(TAG_SEPARATOR)
}

/**
 * Whether a tag equals `wanted`, or has it among its joined values. `wanted` may contain commas.
 */
export function hasTagValue(
  tags: Readonly<Record<string, string>>,
  name: string,
  wanted: string | undefined,
): boolean {
  const tag = tags[name]
  if (tag === wanted) return true
  // A filter from JavaScript can have a number, which never equals a tag.
  return typeof tag === 'string' && typeof wanted === 'string' && delimited(tag).includes(delimited(wanted))
}

function delimited(value: string): string {
  return TAG_SEPARATOR + value + TAG_SEPARATOR
}

/** Encodes tags in the order of the object. */
export function encodeTags(tags: Record<string, string>, protocolVersion: number): Uint8Array {
  if (protocolVersion < MIN_TAGS_PROTOCOL) return new TextEncoder().encode(tags.role ?? '')
  const writer = new Writer()
  const entries = Object.entries(tags)
  writer.byte(TAGS_MAGIC_BYTE)
  writer.map(entries.length)
  for (const [name, value] of entries) {
    writer.text(name)
    writer.text(value)
  }
  return writer.copy()
}

/**
 * Decodes any meta. If it is malformed, the tags before the error are returned. The object has no
 * prototype, so a tag named `__proto__` is harmless.
 */
export function decodeTags(meta: Uint8Array): Record<string, string> {
  const tags: Record<string, string> = Object.create(null)
  if (meta[0] !== TAGS_MAGIC_BYTE) {
    tags.role = decodeText(meta)
    return tags
  }
  const reader = new Reader().reset(meta, 1)
  const text = () => decodeText(reader.rawView())
  try {
    for (let left = reader.map(); left > 0; left--) {
      const name = text()
      tags[name] = text()
    }
  } catch (error) {
    if (!(error instanceof Malformed)) throw error
  }
  return tags
}
