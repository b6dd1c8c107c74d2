/**
 * msgpackr decodes a long string with a default TextDecoder, which drops a leading U+FEFF. Such a string
 * therefore gets a second mark before it is decoded.
 */

const MARK = Uint8Array.of(0xef, 0xbb, 0xbf)
/** msgpackr decodes shorter strings by itself. */
const MIN_LONG_STRING_BYTES = 65
const STR_8 = 0xd9
const STR_32 = 0xdb

/** The offsets of the header and of the text of a long string that begins with a mark, and its bytes. */
export interface MarkedString {
  readonly headerAt: number
  readonly textAt: number
  readonly length: number
}

export function markedStringAt(bytes: Uint8Array, headerAt: number): MarkedString | undefined {
  const tag = bytes[headerAt]
  if (!(tag >= STR_8 && tag <= STR_32)) return undefined
  const textAt = headerAt + 1 + (1 << (tag - STR_8))
  for (let i = 0; i < MARK.length; i++) if (bytes[textAt + i] !== MARK[i]) return undefined
  let length = 0
  for (let at = headerAt + 1; at < textAt; at++) length = length * 256 + bytes[at]
  return length >= MIN_LONG_STRING_BYTES ? { headerAt, textAt, length } : undefined
}

/** Returns the bytes from which msgpackr decodes each of these strings whole. */
export function withSecondMarks(bytes: Uint8Array, strings: readonly MarkedString[]): Uint8Array {
  const parts: Uint8Array[] = []
  let copiedTo = 0
  for (const { headerAt, textAt, length } of strings) {
    parts.push(bytes.subarray(copiedTo, headerAt), headerWithMark(length))
    copiedTo = textAt
  }
  const joined = Buffer.concat([...parts, bytes.subarray(copiedTo)])
  // Decoded binary values have the class of the input, and can be views of it, so it must not be in Node's pool.
  const own = new Uint8Array(joined)
  return Buffer.isBuffer(bytes) ? Buffer.from(own.buffer) : own
}

function headerWithMark(length: number): Uint8Array {
  const header = Buffer.from([STR_32, 0, 0, 0, 0, ...MARK])
  header.writeUInt32BE(MARK.length + length, 1)
  return header
}

/** The native part of msgpackr keeps the mark. The package does not have that part, but a checkout can. */
export function dropsMarks(decode: (bytes: Uint8Array) => string): boolean {
  const sample = Buffer.concat([headerWithMark(MIN_LONG_STRING_BYTES), Buffer.alloc(MIN_LONG_STRING_BYTES)])
  return decode(sample).length === MIN_LONG_STRING_BYTES
}
