/**
 * The encryption of a link: one handshake message in each direction, and then the stream of frames,
 * cut into Noise messages. Each message is a record, `u16 length | message`.
 *
 * The pre-shared key is a secret for this one link. It arrives in the opener, encrypted with the
 * cluster's key, so the cluster's keys never leave gossip.
 */
import { type Cipher, Handshake, type Role, TAG_BYTES } from './noise.ts'

const MAX_RECORD_BYTES = 0xffff
const MAX_PLAINTEXT_BYTES = MAX_RECORD_BYTES - TAG_BYTES
/** A public key and a tag. */
const HANDSHAKE_BYTES = 32 + TAG_BYTES

/** A buffer for one record that no session uses now. Allocating one per record keeps the collector busy. */
let spareBuffer: Uint8Array | undefined

function takeBuffer(): Uint8Array {
  const buffer = spareBuffer ?? new Uint8Array(MAX_RECORD_BYTES)
  spareBuffer = undefined
  return buffer
}

/** What both ends must agree on. The greeting is not encrypted, so it is authenticated here. */
export interface SessionTerms {
  readonly secret: Uint8Array
  readonly dialer: string
  readonly acceptor: string
  readonly greeting: Uint8Array
}

export class NoiseSession {
  #handshake: Handshake | undefined
  #ciphers: { sending: Cipher; receiving: Cipher } | undefined
  readonly #write: (pieces: Uint8Array[]) => void
  /** The length of the current record, as far as its `#lengthBytes` have arrived. */
  #length = 0
  #lengthBytes = 0
  /** A record that spans several chunks. */
  #record: Uint8Array | undefined
  #filled = 0

  constructor(role: Role, terms: SessionTerms, seed: Uint8Array, write: (pieces: Uint8Array[]) => void) {
    const names = Buffer.from(
      JSON.stringify(['folkmoot link 1', asDecoded(terms.dialer), asDecoded(terms.acceptor)]),
    )
    this.#handshake = new Handshake(role, terms.secret, Buffer.concat([names, terms.greeting]), seed)
    this.#write = write
    if (role === 'initiator') this.#writeHandshake(this.#handshake)
  }

  get isEstablished(): boolean {
    return this.#ciphers !== undefined
  }

  write(pieces: readonly Uint8Array[]): void {
    const cipher = this.#ciphers?.sending
    if (cipher === undefined) throw new Error('the handshake is not complete')
    if (pieces.length > 1 || pieces[0].length > MAX_PLAINTEXT_BYTES) return this.#writeJoined(cipher, pieces)
    const [sealed, tag] = cipher.seal(pieces[0])
    this.#write([lengthPrefix(sealed.length + TAG_BYTES), sealed, tag])
  }

  #writeJoined(cipher: Cipher, pieces: readonly Uint8Array[]): void {
    const plain = takeBuffer()
    const records: Uint8Array[] = []
    let filled = 0
    const seal = (): void => {
      records.push(lengthPrefix(filled + TAG_BYTES), ...cipher.seal(plain.subarray(0, filled)))
      filled = 0
    }
    for (let piece of pieces) {
      while (filled + piece.length > MAX_PLAINTEXT_BYTES) {
        plain.set(piece.subarray(0, MAX_PLAINTEXT_BYTES - filled), filled)
        piece = piece.subarray(MAX_PLAINTEXT_BYTES - filled)
        filled = MAX_PLAINTEXT_BYTES
        seal()
      }
      plain.set(piece, filled)
      filled += piece.length
    }
    seal()
    spareBuffer = plain
    this.#write(records)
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
      if (this.#handshake !== undefined && this.#length !== HANDSHAKE_BYTES)
        throw new Error('the handshake message has a wrong length')
      let record = chunk.subarray(at, at + this.#length - this.#filled)
      at += record.length
      if (record.length < this.#length) {
        this.#record ??= takeBuffer()
        this.#record.set(record, this.#filled)
        this.#filled += record.length
        if (this.#filled < this.#length) break
        record = this.#record.subarray(0, this.#length)
        spareBuffer = this.#record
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
  const prefix = new Uint8Array(2)
  prefix[0] = length >> 8
  prefix[1] = length
  return prefix
}

/**
 * One end has a name from its options, and the other from the wire, where it has been UTF-8. The previous
 * release omits a leading U+FEFF here, and both ends must agree.
 */
function asDecoded(name: string): string {
  return Buffer.from(name)
    .toString()
    .replace(/^\ufeff+/, '')
}
