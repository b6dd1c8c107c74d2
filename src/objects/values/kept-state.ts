/** A kept state as text. Its first character says whether it was a string, bytes or another value. */
import { InvalidArgument } from '../../errors/errors.ts'
import { encodeSendable } from '../../mail/sendable.ts'
import { decode, encode } from './encoding.ts'

/** Counts the bytes of a byte array, and the characters of a string or of JSON. */
export const MAX_STATE_BYTES = 64 * 2 ** 20
/** The first character of a state in the form of `encoding.ts`. */
export const ENCODED = 'j'

/** For a result of `keep` other than undefined. Throws InvalidArgument. */
export function encodeState(state: unknown): string {
  const encoded = typeof state === 'string' ? state : encodeKept(state)
  if (encoded.length > MAX_STATE_BYTES)
    throw new InvalidArgument(
      `keep: a state of ${encoded.length} bytes exceeds the limit of ${MAX_STATE_BYTES}`,
    )
  if (typeof encoded !== 'string') return `b${Buffer.from(encoded).toString('base64')}`
  return (typeof state === 'string' ? 's' : ENCODED) + encoded
}

export function decodeState(text: string): unknown {
  const content = text.slice(1)
  if (text[0] === 'b') return new Uint8Array(Buffer.from(content, 'base64'))
  return text[0] === 's' ? content : decode(content)
}

/** This `keep` runs too late to refuse a call, so an instance of a class becomes its JSON instead of being lost. */
function encodeKept(state: unknown): string | Uint8Array {
  if (ArrayBuffer.isView(state)) return encodeSendable('keep', state)
  try {
    return encode('keep: the state', state)
  } catch (error) {
    try {
      return encodeSendable('keep', state)
    } catch {
      throw error
    }
  }
}
