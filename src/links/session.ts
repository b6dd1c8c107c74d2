/**
 * The encryption of a link: one handshake message in each direction, and then the stream of frames,
 * cut into Noise messages. Each message is a record, `u16 length | message`.
 *
 * The pre-shared key is a secret for this one link. It arrives in the opener, encrypted with the
 * cluster's key, so the cluster's keys never leave gossip.
 */
import { type Cipher, Handshake, type Role, TAG_BYTES } from './noise.ts'

const MAX_PLAINTEXT_BYTES = 0xffff - TAG_BYTES

/** What both ends must agree on. The greeting is not encrypted, so it is authenticated here. */
export interface SessionTerms {
  readonly secret: Uint8Array
  readonly dialer: string
  readonly acceptor: string
  readonly greeting: Uint8Array
}

export class Session {
  #handshake: Handshake | undefined
  #ciphers: { sending: Cipher; receiving: Cipher } | undefined
  readonly #write: (pieces: Uint8Array[]) => void
  /** The length of the current record, as far as its `#lengthBytes` have arrived. */
  #length = 0
  #lengthBytes = 0
  /** A record that spans several chunks. */
  #record: Buffer | undefined
  #filled = 0

  constructor(role: Role, terms: SessionTerms, seed: Uint8Array, write: (pieces: Uint8Array[]) => void) {
    const names = Buffer.from(JSON.stringify(['folkmoot link 1', terms.dialer, terms.acceptor]))
    this.#handshake = new Handshake(role, terms.secret, Buffer.concat([names, terms.greeting]), seed)
    this.#write = write
    if (role === 'initiator') this.#writeHandshake(this.#handshake)
  }

  get isEstablished(): boolean {
    return this.#ciphers !== undefined
  }

  write(plain: Uint8Array): void {
    if (this.#ciphers === undefined) throw new Error('the handshake is not complete')
    const pieces: Uint8Array[] = []
    for (let at = 0; at < plain.length; at += MAX_PLAINTEXT_BYTES) {
      const part = plain.subarray(at, at + MAX_PLAINTEXT_BYTES)
      pieces.push(lengthPrefix(part.length + TAG_BYTES), ...this.#ciphers.sending.seal(part))
    }
    this.#write(pieces)
  }

  /** Returns the plaintext of the records that the chunk completes. Throws if one is not authentic. */
  read(chunk: Uint8Array): Uint8Array[] {
    const plain: Uint8Array[] = []
    for (let at = 0; at < chunk.length; ) {
      if (this.#lengthBytes < 2) {
        this.#length = (this.#length << 8) | chunk[at++]
        this.#lengthBytes += 1
        continue
      }
      let record = chunk.subarray(at, at + this.#length - this.#filled)
      at += record.length
      if (record.length < this.#length) {
        this.#record ??= Buffer.allocUnsafe(this.#length)
        this.#record.set(record, this.#filled)
        this.#filled += record.length
        if (this.#filled < this.#length) break
        record = this.#record
      }
      this.#record = undefined
      this.#length = this.#lengthBytes = this.#filled = 0
      if (this.#ciphers !== undefined) plain.push(this.#ciphers.receiving.open(record))
      else if (this.#handshake !== undefined) this.#finishHandshake(this.#handshake, record)
    }
    return plain
  }

  #finishHandshake(handshake: Handshake, message: Uint8Array): void {
    handshake.read(message)
    if (handshake.role === 'responder') this.#writeHandshake(handshake)
    this.#ciphers = handshake.split()
    this.#handshake = undefined
  }

  #writeHandshake(handshake: Handshake): void {
    const message = handshake.write()
    this.#write([lengthPrefix(message.length), message])
  }
}

function lengthPrefix(length: number): Uint8Array {
  return Uint8Array.of(length >> 8, length)
}
