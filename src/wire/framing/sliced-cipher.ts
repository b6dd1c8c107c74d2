/**
 * AES-GCM in slices, for streams. The state of a large cluster takes tens of milliseconds, and a
 * hostile peer can make a member try 20 MiB with every key.
 */
import { type CipherGCM, createCipheriv, createDecipheriv, type DecipherGCM } from 'node:crypto'
import {
  isGenuine,
  type Key,
  type Keyring,
  looksSealed,
  SEAL_HEADER_BYTES,
  SEAL_TAG,
  type SealVersion,
  withoutPadding,
} from './keyring.ts'

/** Bytes encrypted or decrypted in one slice, which takes about a millisecond. */
export const SEAL_SLICE_BYTES = 1024 * 1024
/** Type byte and length in front of an encrypted message on a stream. */
export const SEALED_HEADER_BYTES = 5

/**
 * The additional data of an encrypted message on a stream: its header, which begins at
 * `at`, and the label.
 */
export function sealedExtra(bytes: Uint8Array, at: number, label: Uint8Array): Uint8Array {
  const extra = new Uint8Array(SEALED_HEADER_BYTES + label.length)
  extra.set(bytes.subarray(at, at + SEALED_HEADER_BYTES))
  extra.set(label, SEALED_HEADER_BYTES)
  return extra
}

/** Encrypts in place. `Keyring.seal` does the same in one call. */
export class SlicedEncryption {
  readonly #bytes: Uint8Array
  readonly #cipher: CipherGCM
  #at: number
  readonly #end: number

  /** The plaintext has `length` bytes and starts at `at + SEAL_HEADER_BYTES`. */
  constructor(
    keyring: Keyring,
    bytes: Uint8Array,
    at: number,
    length: number,
    version: SealVersion,
    extra: Uint8Array,
  ) {
    const { algorithm, object } = keyring.primary
    this.#bytes = bytes
    this.#end = keyring.prepare(bytes, at, length, version)
    this.#at = at + SEAL_HEADER_BYTES
    this.#cipher = createCipheriv(algorithm, object, bytes.subarray(at + 1, this.#at), SEAL_TAG)
    this.#cipher.setAAD(extra)
  }

  /** Encrypts up to `bytes` more; true once everything is done. */
  step(bytes: number): boolean {
    const until = Math.min(this.#end, this.#at + bytes)
    this.#bytes.set(this.#cipher.update(this.#bytes.subarray(this.#at, until)), this.#at)
    this.#at = until
    if (until < this.#end) return false
    this.#cipher.final()
    this.#bytes.set(this.#cipher.getAuthTag(), this.#end)
    return true
  }
}

/** Tries one key after another. `Keyring.open` does the same in one call. */
export class SlicedDecryption {
  /** The key that was tried last. After `done`, the one that matches. */
  key: Key | undefined
  readonly #sealed: Uint8Array
  readonly #extra: Uint8Array
  readonly #plain: Uint8Array
  readonly #keys: Key[]
  #decipher: DecipherGCM | undefined
  #at = 0
  #result: Uint8Array | undefined

  constructor(keyring: Keyring, sealed: Uint8Array, extra: Uint8Array) {
    this.#sealed = sealed
    this.#extra = extra
    const isLongEnough = looksSealed(sealed)
    this.#keys = isLongEnough ? keyring.tried.reverse() : []
    this.#plain = new Uint8Array(
      isLongEnough ? sealed.length - SEAL_HEADER_BYTES - SEAL_TAG.authTagLength : 0,
    )
  }

  /** Decrypts up to `bytes` more, with several keys if necessary. */
  step(bytes: number): 'working' | 'done' | 'failed' {
    for (let left = bytes; left > 0; ) {
      this.#decipher ??= this.#next()
      if (this.#decipher === undefined) return 'failed'
      const slice = this.#sealed.subarray(
        SEAL_HEADER_BYTES + this.#at,
        SEAL_HEADER_BYTES + this.#plain.length,
      )
      const taken = slice.subarray(0, left)
      this.#plain.set(this.#decipher.update(taken), this.#at)
      this.#at += taken.length
      // Each key has a fixed cost, however short the message is.
      left -= Math.max(taken.length, SETUP_COST_BYTES)
      if (this.#at === this.#plain.length && this.#isOpen(this.#decipher)) return this.#outcome()
    }
    return 'working'
  }

  /** The plaintext, after `done`. */
  result(): Uint8Array {
    return this.#result ?? this.#plain
  }

  #next(): DecipherGCM | undefined {
    const key = this.#keys.pop()
    if (key === undefined) return undefined
    this.key = key
    const nonce = this.#sealed.subarray(1, SEAL_HEADER_BYTES)
    const decipher = createDecipheriv(key.algorithm, key.object, nonce, SEAL_TAG)
    decipher.setAuthTag(this.#sealed.subarray(SEAL_HEADER_BYTES + this.#plain.length))
    decipher.setAAD(this.#extra)
    this.#at = 0
    return decipher
  }

  #isOpen(decipher: DecipherGCM): boolean {
    this.#decipher = undefined
    return isGenuine(decipher)
  }

  #outcome(): 'done' | 'failed' {
    this.#result = this.#sealed[0] === 0 ? withoutPadding(this.#plain) : this.#plain
    return this.#result === undefined ? 'failed' : 'done'
  }
}

/** Setting up a cipher takes about 10 µs, as long as decrypting this many bytes. */
const SETUP_COST_BYTES = 16 * 1024
