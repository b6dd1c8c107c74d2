/** A kept state as text. Its first character says whether it was a string, bytes or another value. */
import { types } from 'node:util'
import { InvalidArgument } from '../../errors/errors.ts'
import { encode, KEPT_RULES } from './encoding.ts'
import type { Notes } from './notes.ts'
import type { OpenedState, Shape } from './shape.ts'

/** Counts the bytes of a byte array, and the characters of a string or of JSON. */
export const MAX_STATE_BYTES = 64 * 2 ** 20
/** The first character of a state in the form of `encoding.ts`. */
export const ENCODED = 'j'
/** A refusal would lose the state, so it may nest about as deeply as the stack allows. */
const RULES = { ...KEPT_RULES, maxDepth: 1_000 }

/** For a result of `keep` other than undefined. Throws InvalidArgument. */
export function encodeKept(state: unknown, notes: Notes): string {
  // A plain text and plain bytes have no room for the number of migrations.
  const isRaw = notes.isEmpty && (typeof state === 'string' || types.isUint8Array(state))
  const encoded = isRaw ? state : notes.addTo(encode('keep: the state', state, RULES))
  if (encoded.length > MAX_STATE_BYTES)
    throw new InvalidArgument(
      `keep: a state of ${encoded.length} bytes exceeds the limit of ${MAX_STATE_BYTES}`,
    )
  if (typeof encoded !== 'string') return `b${Buffer.from(encoded).toString('base64')}`
  return (isRaw ? 's' : ENCODED) + encoded
}

export function openKept(text: string, shape: Shape): OpenedState {
  const content = text.slice(1)
  if (text[0] === ENCODED) return shape.openEncoded(content, false)
  return shape.openRaw(text[0] === 'b' ? new Uint8Array(Buffer.from(content, 'base64')) : content)
}
