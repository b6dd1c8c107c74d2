/**
 * Encrypts and decrypts with a chosen key and a given nonce, so that a decoded packet can be
 * encoded to the same bytes.
 */
import { InvalidArgument } from '../../errors/errors.ts'
import {
  isKeySize,
  Keyring,
  looksSealed,
  SEAL_HEADER_BYTES,
  type SealVersion,
  sealedLength,
} from '../framing/keyring.ts'

export interface Decrypted {
  version: SealVersion
  nonce: Uint8Array
  plain: Uint8Array
}

/** Decrypts with one key; undefined if it does not match. `extra` is the additional data. */
export type Decryptor = (sealed: Uint8Array, extra: Uint8Array) => Decrypted | undefined

/** Throws InvalidArgument for an invalid key. */
export function decryptorsOf(keys: readonly (Uint8Array | string)[]): Decryptor[] {
  return keys.map((key, index) => {
    const ring = new Keyring([keyBytes(key, index)], () => undefined)
    return (sealed, extra) => {
      if (!looksSealed(sealed)) return undefined
      const plain = ring.open(sealed, extra)
      if (plain === undefined) return undefined
      return { version: sealed[0] === 0 ? 0 : 1, nonce: sealed.slice(1, SEAL_HEADER_BYTES), plain }
    }
  })
}

/**
 * Encrypts with the key at `keyIndex`. `extra` returns the additional data for the result's length.
 */
export function encryptWith(
  keys: readonly (Uint8Array | string)[],
  keyIndex: number,
  { version, nonce, plain }: Decrypted,
  extra: (length: number) => Uint8Array,
): Uint8Array {
  const key = keys[keyIndex]
  if (key === undefined)
    throw new InvalidArgument(`nothing was encoded: there is no key ${keyIndex} to seal with`)
  // The keyring takes its first nonce from the random bytes, so these begin with the given one.
  const ring = new Keyring([keyBytes(key, keyIndex)], (bytes) => bytes.set(nonce))
  const sealed = new Uint8Array(sealedLength(plain.length, version))
  sealed.set(plain, SEAL_HEADER_BYTES)
  ring.seal(sealed, 0, plain.length, version, extra(sealed.length))
  return sealed
}

function keyBytes(key: Uint8Array | string, index: number): Uint8Array {
  const bytes = typeof key === 'string' ? fromBase64(key) : key
  if (bytes !== undefined && isKeySize(bytes.length)) return bytes
  // The key itself is omitted, because error messages end up in logs.
  throw new InvalidArgument(`key ${index} must be 16, 24 or 32 bytes, or their base64`)
}

function fromBase64(text: string): Uint8Array | undefined {
  try {
    return Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0))
  } catch {
    return undefined
  }
}
