/**
 * Reads one encryption key. Errors never show the key. It does not import the keyring, since
 * `folkmoot/client` checks keys too and must not load `node:crypto`.
 */
import { InvalidOption } from '../errors/errors.ts'

const KEY_BYTES = [16, 24, 32]

/** Checks one key, in base64 or as bytes. */
export function validateKey(option: string, key: unknown): Uint8Array {
  const bytes = typeof key === 'string' ? fromBase64(key) : key instanceof Uint8Array ? key : undefined
  if (bytes !== undefined && KEY_BYTES.includes(bytes.length)) return Uint8Array.from(bytes)
  const isText = typeof key === 'string'
  const unread = isText ? `a string of ${key.length} characters that is not base64` : kindOf(key)
  const shown = bytes === undefined ? unread : `a key of ${bytes.length} bytes`
  throw new InvalidOption(option, shown, 'a key of 16, 24 or 32 bytes, as a Uint8Array or in base64')
}

/**
 * Decodes padded base64; undefined if invalid. Keys often come from files, so line breaks are
 * ignored, as in Go, and so are surrounding spaces and a byte order mark.
 */
export function fromBase64(text: string): Uint8Array | undefined {
  const digits = text.replaceAll('\r', '').replaceAll('\n', '').trim()
  const bytes = Buffer.from(digits, 'base64')
  return bytes.toString('base64') === digits ? bytes : undefined
}

/**
 * The type of a value, for errors. The value itself is not shown, since it may be a misplaced key.
 */
export function kindOf(value: unknown): string {
  if (typeof value === 'string') return 'a string'
  if (Array.isArray(value)) return `a list of ${value.length}`
  return value === null ? 'null' : `a value of type ${typeof value}`
}
