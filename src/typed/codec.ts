import { EXACT_CODECS } from './exact-values.ts'

/**
 * Turns values into payloads and back. `undefined` becomes an empty payload without a codec.
 *
 * All members must use the same codec. The default, JSON, sends a string in quotes. With a codec of your
 * own, a sender also decodes and validates its payload, to detect values that the codec changes.
 */
export interface Codec {
  /** Throws for a value that it cannot encode. */
  encode(value: unknown): Uint8Array | string
  /** Throws for bytes that it cannot decode. */
  decode(payload: Uint8Array): unknown
}

const UTF8 = new TextDecoder('utf-8', { fatal: true })

export const JSON_CODEC: Codec = {
  encode: (value) => {
    const text: string | undefined = JSON.stringify(value)
    if (text === undefined) throw new TypeError(`JSON cannot encode a ${typeof value}`)
    return text
  },
  decode: (payload) => JSON.parse(UTF8.decode(payload)),
}

EXACT_CODECS.set(JSON_CODEC, { keepsText: () => true, keepsDates: false })
