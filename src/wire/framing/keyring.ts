/**
 * The keyring, like memberlist's `Keyring`: the first key encrypts, and all keys decrypt. It uses
 * AES-GCM with keys of 16, 24 or 32 bytes. Version 0 pads the plaintext to blocks of 16:
 *
 *     version (1) | nonce (12) | ciphertext (n) | tag (16)
 *
 * Everything is synchronous, because an ack must not wait for the thread pool. Nonces are random,
 * so a key must be rotated before it has encrypted 2^32 messages: beyond that, two 96-bit nonces
 * may collide.
 *
 * Keys are copied on the way in and out, and are stored in private fields, so that no log,
 * inspection or error can reveal one.
 */
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from 'node:crypto'
import { isEqual } from '../../util/bytes.ts'

/** Fills an array with random bytes: from the system, or from a seed in tests and the simulator. */
export type FillRandom = (bytes: Uint8Array) => void

/** The encryption version: 0 for memberlist protocol 1, otherwise 1. Both can be decrypted. */
export type SealVersion = 0 | 1

/** Why a keyring was not changed. */
export type KeyRefusal = 'size' | 'absent' | 'primary' | 'empty' | 'full'

/** Serf has no limit, but an undecryptable packet costs one attempt per key. */
export const MAX_KEYS = 256

/**
 * Error messages for peers, in Serf 0.9.4's wording where it has one. Newer releases start them in
 * lower case.
 */
export const KEY_REFUSALS: Readonly<Record<KeyRefusal, string>> = {
  size: 'key size must be 16, 24 or 32 bytes',
  absent: 'Requested key is not in the keyring',
  primary: 'Removing the primary key is not allowed',
  empty: 'No keyring to modify (encryption not enabled)',
  full: `the keyring holds ${MAX_KEYS} keys already`,
}

/** Version byte and nonce in front of the ciphertext. */
export const SEAL_HEADER_BYTES = 13
const NONCE_BYTES = 12
const TAG_BYTES = 16
const BLOCK_BYTES = 16

/**
 * The maximum overhead of encryption, including a full padding block in version 0. It is also the
 * minimum length of an encrypted message.
 */
export const SEAL_OVERHEAD: Readonly<Record<SealVersion, number>> = {
  0: SEAL_HEADER_BYTES + BLOCK_BYTES + TAG_BYTES,
  1: SEAL_HEADER_BYTES + TAG_BYTES,
}

/** Cipher option that rejects truncated tags. */
export const SEAL_TAG = { authTagLength: TAG_BYTES }
const ALGORITHMS = { 16: 'aes-128-gcm', 24: 'aes-192-gcm', 32: 'aes-256-gcm' } as const
/**
 * Nonces are generated in batches: one system call per packet would cost more than encrypting it.
 */
const NONCE_BATCH = 256

/** A key in the form that node:crypto expects. */
export interface Key {
  readonly algorithm: (typeof ALGORITHMS)[keyof typeof ALGORITHMS]
  readonly object: KeyObject
}

interface KeyEntry {
  readonly key: Key
  readonly bytes: Uint8Array
}

/** Length of an encrypted message whose plaintext has `plain` bytes. */
export function sealedLength(plain: number, version: SealVersion): number {
  return SEAL_HEADER_BYTES + plain + (version === 0 ? paddingOf(plain) : 0) + TAG_BYTES
}

/** Whether a key may have this length. */
export function isKeySize(bytes: number): bytes is keyof typeof ALGORITHMS {
  return bytes in ALGORITHMS
}

export class Keyring {
  readonly #fill: FillRandom
  #keys: KeyEntry[] = []
  /** Nonces for the next messages. */
  #nonces = new Uint8Array(0)
  #nextNonce = 0

  /** Skips invalid keys. Options have been validated by then. */
  constructor(keys: readonly Uint8Array[], fill: FillRandom) {
    this.#fill = fill
    this.replace(keys)
  }

  get size(): number {
    return this.#keys.length
  }

  /** Copies of all keys, the primary key first. */
  get keys(): Uint8Array[] {
    return this.#keys.map(({ bytes }) => bytes.slice())
  }

  /** All keys in the order in which they are tried. */
  get tried(): Key[] {
    return this.#keys.map(({ key }) => key)
  }

  /** The key that encrypts. Throws if the keyring is empty. */
  get primary(): Key {
    const [first] = this.#keys
    if (first === undefined) throw new Error('an empty keyring cannot seal')
    return first.key
  }

  /** Replaces all keys. The first becomes the primary key; duplicates are skipped. */
  replace(keys: readonly Uint8Array[]): void {
    const before = this.#keys
    this.#keys = []
    for (const key of keys) this.#add(key, before)
  }

  /** Appends a key. An installed key keeps its position. */
  add(key: Uint8Array): KeyRefusal | undefined {
    return this.#add(key, [])
  }

  /** Makes an installed key the primary one. The others keep their order. */
  use(key: Uint8Array): KeyRefusal | undefined {
    const at = this.#find(key)
    if (at < 0) return 'absent'
    this.#keys.unshift(...this.#keys.splice(at, 1))
    return undefined
  }

  /** Removes a key other than the primary one. A missing key is not an error. */
  remove(key: Uint8Array): KeyRefusal | undefined {
    if (this.#keys.length === 0) return 'empty'
    const at = this.#find(key)
    if (at === 0) return 'primary'
    if (at > 0) this.#keys.splice(at, 1)
    return undefined
  }

  /**
   * Encrypts in place with the primary key. The plaintext has `length` bytes and starts at
   * `at + SEAL_HEADER_BYTES`; the result starts at `at` and has `sealedLength` bytes. `extra` is
   * the additional authenticated data.
   */
  seal(bytes: Uint8Array, at: number, length: number, version: SealVersion, extra: Uint8Array): void {
    const key = this.primary
    const end = this.prepare(bytes, at, length, version)
    const start = at + SEAL_HEADER_BYTES
    const cipher = createCipheriv(key.algorithm, key.object, bytes.subarray(at + 1, start), SEAL_TAG)
    if (extra.length > 0) cipher.setAAD(extra)
    bytes.set(cipher.update(bytes.subarray(start, end)), start)
    cipher.final()
    bytes.set(cipher.getAuthTag(), end)
  }

  /** Decrypts with the first matching key; undefined if there is none. */
  open(sealed: Uint8Array, extra: Uint8Array): Uint8Array | undefined {
    if (!looksSealed(sealed)) return undefined
    const end = sealed.length - TAG_BYTES
    const nonce = sealed.subarray(1, SEAL_HEADER_BYTES)
    const tag = sealed.subarray(end)
    const text = sealed.subarray(SEAL_HEADER_BYTES, end)
    for (const { key } of this.#keys) {
      const decipher = createDecipheriv(key.algorithm, key.object, nonce, SEAL_TAG)
      decipher.setAuthTag(tag)
      if (extra.length > 0) decipher.setAAD(extra)
      const plain = decipher.update(text)
      if (isGenuine(decipher)) return sealed[0] === 0 ? withoutPadding(plain) : plain
    }
    return undefined
  }

  /**
   * Writes version, nonce and padding around a plaintext, and returns where the ciphertext will
   * end.
   */
  prepare(bytes: Uint8Array, at: number, length: number, version: SealVersion): number {
    bytes[at] = version
    bytes.set(this.#nonce(), at + 1)
    const end = at + SEAL_HEADER_BYTES + length
    if (version === 1) return end
    const padding = paddingOf(length)
    bytes.fill(padding, end, end + padding)
    return end + padding
  }

  /** Reuses the key object from `made` if it is there. */
  #add(key: Uint8Array, made: readonly KeyEntry[]): KeyRefusal | undefined {
    if (!isKeySize(key.length)) return 'size'
    if (this.#find(key) >= 0) return undefined
    if (this.#keys.length === MAX_KEYS) return 'full'
    const held = made.find(({ bytes }) => isEqual(bytes, key))
    this.#keys.push(held ?? { key: keyOf(key, ALGORITHMS[key.length]), bytes: key.slice() })
    return undefined
  }

  #nonce(): Uint8Array {
    if (this.#nextNonce === this.#nonces.length) {
      // Most keyrings never encrypt, so the buffer is allocated lazily.
      if (this.#nonces.length === 0) this.#nonces = new Uint8Array(NONCE_BATCH * NONCE_BYTES)
      this.#fill(this.#nonces)
      this.#nextNonce = 0
    }
    this.#nextNonce += NONCE_BYTES
    return this.#nonces.subarray(this.#nextNonce - NONCE_BYTES, this.#nextNonce)
  }

  #find(key: Uint8Array): number {
    return this.#keys.findIndex(({ bytes }) => isEqual(bytes, key))
  }
}

/** Whether bytes can be an encrypted message: they have a known version and are long enough. */
export function looksSealed(bytes: Uint8Array): boolean {
  const version = bytes[0]
  return (version === 0 || version === 1) && bytes.length >= SEAL_OVERHEAD[version]
}

/** Finishes a decryption; true if the authentication tag is valid. */
export function isGenuine(decipher: { final(): Uint8Array }): boolean {
  // Without a stack trace, the error for a forged message is cheap.
  const limit = Error.stackTraceLimit
  // An assignment would throw under `--frozen-intrinsics`.
  Reflect.set(Error, 'stackTraceLimit', 0)
  try {
    decipher.final()
    return true
  } catch {
    return false
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit)
  }
}

/** Strips the padding of version 0; undefined if it is invalid. memberlist does not check it. */
export function withoutPadding(plain: Uint8Array): Uint8Array | undefined {
  const padding = plain[plain.length - 1]
  if (!(padding >= 1 && padding <= BLOCK_BYTES && padding <= plain.length)) return undefined
  const end = plain.length - padding
  for (let i = end; i < plain.length; i++) if (plain[i] !== padding) return undefined
  return plain.subarray(0, end)
}

function paddingOf(plain: number): number {
  return BLOCK_BYTES - (plain % BLOCK_BYTES)
}

function keyOf(bytes: Uint8Array, algorithm: Key['algorithm']): Key {
  return { algorithm, object: createSecretKey(bytes) }
}

const FINGERPRINT_CIPHERS: Readonly<Record<number, string>> = {
  16: 'aes-128-ecb',
  24: 'aes-192-ecb',
  32: 'aes-256-ecb',
}
/**
 * The block that a fingerprint encrypts. It must not be zeros, whose ciphertext is GCM's
 * authentication key.
 */
const FINGERPRINT_BLOCK = new TextEncoder().encode('folkmoot key id.')
/** Enough to tell the keys of a keyring apart, and no help in guessing a key. */
const FINGERPRINT_BYTES = 4

/** Eight hex digits to compare keys without showing them. The key must have 16, 24 or 32 bytes. */
export function fingerprint(key: Uint8Array): string {
  const cipher = createCipheriv(FINGERPRINT_CIPHERS[key.length], key, null)
  const bytes = cipher.update(FINGERPRINT_BLOCK).subarray(0, FINGERPRINT_BYTES)
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}
