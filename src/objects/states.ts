/** A result of `keep` as text. Its first character says whether it was a string, bytes or another value. */
import { InvalidArgument } from '../errors/errors.ts'
import { encodeSendable } from '../mail/sendable.ts'

/** Counts the bytes of a byte array, and the characters of a string or of JSON. */
export const MAX_STATE_BYTES = 64 * 2 ** 20
export const NO_STATE = ''

/** Throws InvalidArgument. */
export function encodeState(state: unknown): string {
  if (state === undefined) return NO_STATE
  const encoded = encodeSendable('keep', state)
  if (encoded.length > MAX_STATE_BYTES)
    throw new InvalidArgument(
      `keep: a state of ${encoded.length} bytes exceeds the limit of ${MAX_STATE_BYTES}`,
    )
  if (typeof encoded !== 'string') return `b${Buffer.from(encoded).toString('base64')}`
  return (typeof state === 'string' ? 's' : 'j') + encoded
}

export function decodeState(text: string): unknown {
  if (text === NO_STATE) return undefined
  const content = text.slice(1)
  if (text[0] === 'b') return new Uint8Array(Buffer.from(content, 'base64'))
  return text[0] === 's' ? content : JSON.parse(content)
}
