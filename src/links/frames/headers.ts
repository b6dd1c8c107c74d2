/** The headers and the subject of a message. They travel in a frame of their own before the message. */
import { InvalidArgument } from '../../errors/errors.ts'
import { MessageTooLarge } from '../../errors/links.ts'
import { MAX_HEADERS_BYTES } from '../../mail/sendable.ts'
import { isPlainObject } from '../../util/plain-object.ts'
import type { MessageHeaders } from '../types.ts'
import type { Allocate } from './frame-memory.ts'
import { encodeFrame, encodeName, FRAME } from './protocol.ts'

const NO_HEADERS: MessageHeaders = Object.freeze(Object.create(null))
const NO_JSON = '{}'
const NO_JSON_BYTES = Buffer.from(NO_JSON)
/** One array for each length. */
const ASCII_SUBJECTS = Array.from({ length: 65 }, (_, length) => new Uint8Array(length))

/** Returns undefined if there is neither. Throws InvalidArgument and MessageTooLarge. */
export function encodeHeaders(
  call: string,
  allocate: Allocate,
  headers: unknown,
  subject?: unknown,
): Buffer | undefined {
  const json = headers === undefined ? undefined : jsonOf(call, headers)
  if (json === undefined && subject === undefined) return undefined
  // Pass the subject as bytes. A string would go through the cache of encoded topics, and many
  // subjects would flush it.
  const name = subject === undefined ? '' : (asciiOf(subject) ?? encodeName(call, 'subject', subject))
  return encodeFrame(FRAME.headers, 0, name, json ?? NO_JSON_BYTES, undefined, allocate)
}

/** The bytes of a short ASCII subject, until the next call. `Buffer.from()` takes several times as long. */
function asciiOf(subject: unknown): Uint8Array | undefined {
  if (typeof subject !== 'string' || subject === '' || subject.length >= ASCII_SUBJECTS.length)
    return undefined
  const bytes = ASCII_SUBJECTS[subject.length]
  for (let i = 0; i < subject.length; i++) {
    const code = subject.charCodeAt(i)
    if (code > 0x7f) return undefined
    bytes[i] = code
  }
  return bytes
}

function jsonOf(call: string, headers: unknown): string | undefined {
  if (!isPlainObject(headers)) throw new InvalidArgument(`${call}: headers must be a plain object of strings`)
  const entries = Object.entries(headers).filter(([, value]) => value !== undefined)
  let length = 0
  for (const [name, value] of entries) {
    if (typeof value !== 'string')
      throw new InvalidArgument(`${call}: the header ${JSON.stringify(name.slice(0, 64))} must be a string`)
    length += name.length + value.length
  }
  if (entries.length === 0) return undefined
  const text = length > MAX_HEADERS_BYTES ? undefined : JSON.stringify(Object.fromEntries(entries))
  if (text !== undefined) length = Buffer.byteLength(text)
  if (length > MAX_HEADERS_BYTES) throw new MessageTooLarge(call, length, MAX_HEADERS_BYTES, 'headers')
  return text
}

/** The result has no prototype, so every name is data. What is not a string is left out. */
export function decodeHeaders(text: string | undefined): MessageHeaders {
  if (text === undefined || text === NO_JSON) return NO_HEADERS
  const headers: Record<string, string> = Object.create(null)
  for (const [name, value] of entriesOf(text)) if (typeof value === 'string') headers[name] = value
  return Object.freeze(headers)
}

function entriesOf(text: string): [string, unknown][] {
  try {
    const parsed: unknown = JSON.parse(text)
    return isPlainObject(parsed) ? Object.entries(parsed) : []
  } catch {
    return []
  }
}
