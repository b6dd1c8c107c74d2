/**
 * Frames the message of a TCP stream in slices, so that a large state does not block the thread.
 */
import { MESSAGE } from '../message-types.ts'
import { type Framing, labelBytes, outgoingEncryption, writeLabel } from './framing.ts'
import { SEAL_HEADER_BYTES, sealedLength } from './keyring.ts'
import { Compressor } from './lzw.ts'
import { wrapCompressed } from './packet.ts'
import { SEAL_SLICE_BYTES, SEALED_HEADER_BYTES, SlicedEncryption, sealedExtra } from './sliced-cipher.ts'
import type { StreamSide } from './stream-reader.ts'

/** Bytes compressed in one slice, which takes a few milliseconds. */
const SLICE_BYTES = 256 * 1024

/** As in memberlist, streams are compressed even if that makes them longer, unlike packets. */
export class StreamWriter {
  readonly #message: Uint8Array
  readonly #framing: Framing
  readonly #side: StreamSide
  readonly #compressor: Compressor | undefined
  #output: Uint8Array | undefined
  #encryption: SlicedEncryption | undefined

  constructor(message: Uint8Array, framing: Framing, side: StreamSide) {
    this.#message = message
    this.#framing = framing
    this.#side = side
    this.#compressor = framing.compression ? new Compressor(message) : undefined
  }

  /** Does one slice of the work; true once the message is complete. */
  step(): boolean {
    if (this.#output !== undefined) return this.#encryption?.step(SEAL_SLICE_BYTES) ?? true
    if (this.#compressor?.step(SLICE_BYTES) === false) return false
    this.#lay(this.#compressor === undefined ? this.#message : wrapCompressed(this.#compressor.result()))
    return this.#encryption?.step(SEAL_SLICE_BYTES) ?? true
  }

  /** The bytes to send. */
  result(): Uint8Array {
    return this.#output ?? this.#message
  }

  /** Lays out label, header and body. The body is then encrypted in place. */
  #lay(body: Uint8Array): void {
    const framing = this.#framing
    const encryption = outgoingEncryption(framing)
    const label = this.#side === 'opener' ? labelBytes(framing) : 0
    const at = label + SEALED_HEADER_BYTES
    const length = encryption === undefined ? 0 : sealedLength(body.length, encryption.version)
    const bytes = new Uint8Array(encryption === undefined ? label + body.length : at + length)
    if (label > 0) writeLabel(bytes, framing)
    bytes.set(body, encryption === undefined ? label : at + SEAL_HEADER_BYTES)
    this.#output = bytes
    if (encryption === undefined) return
    const { keyring, version } = encryption
    bytes[label] = MESSAGE.encrypt
    new DataView(bytes.buffer).setUint32(label + 1, length)
    const extra = sealedExtra(bytes, label, framing.label)
    this.#encryption = new SlicedEncryption(keyring, bytes, at, body.length, version, extra)
  }
}

/** Writes a small message in one call. */
export function writeStream(message: Uint8Array, framing: Framing, side: StreamSide = 'opener'): Uint8Array {
  const writer = new StreamWriter(message, framing, side)
  while (!writer.step()) {
    // A small message takes one slice.
  }
  return writer.result()
}
