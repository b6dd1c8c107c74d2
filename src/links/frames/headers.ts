/** The headers of a message. They travel as JSON, in a frame of their own before the message. */
import { InvalidArgument } from '../../errors/errors.ts'
import { MessageTooLarge } from '../../errors/links.ts'
import { MAX_HEADERS_BYTES } from '../../mail/sendable.ts'
import { isPlainObject } from '../../util/plain-object.ts'
import type { MessageHeaders } from '../types.ts'
import { encodeFrame, FRAME } from './protocol.ts'

const NO_HEADERS: MessageHeaders = Object.freeze(Object.create(null))

/** Returns undefined if there are no headers. Throws InvalidArgument and MessageTooLarge. */
export function encodeHeaders(call: string, headers: unknown): Buffer | undefined {
  if (headers === undefined) return undefined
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
  return encodeFrame(FRAME.headers, 0, '', text, length)
}

/** The result has no prototype, so every name is data. What is not a string is left out. */
export function decodeHeaders(text: string | undefined): MessageHeaders {
  if (text === undefined) return NO_HEADERS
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
