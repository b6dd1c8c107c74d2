/**
 * The only place where msgpackr decodes. All its input comes from other processes, and msgpackr trusts it:
 * it allocates memory for any length, and its extensions can compile code and repeat values. So each value
 * is scanned first. It must be complete, and may have no extension but the timestamp.
 */
import { type Options, Unpackr } from 'msgpackr'
import { EMPTY } from '../../util/bytes.ts'
import { Malformed, Scanner } from './scanner.ts'

const UNKNOWN_EXTENSION = new Malformed('an extension that is no timestamp')
/** The type -1, which is the only one that MessagePack itself defines. */
const TIMESTAMP = 0xff

class PlainScanner extends Scanner {
  override skipOne(): number {
    const tag = this.bytes[this.at]
    const isFixed = tag >= 0xd4 && tag <= 0xd8
    if (isFixed || (tag >= 0xc7 && tag <= 0xc9)) {
      const lengthBytes = isFixed ? 0 : 2 ** (tag - 0xc7)
      if (this.bytes[this.at + 1 + lengthBytes] !== TIMESTAMP) throw UNKNOWN_EXTENSION
    }
    return super.skipOne()
  }
}

export class PlainDecoder {
  readonly #unpackr: Unpackr
  readonly #scanner = new PlainScanner()
  readonly #maxDepth: number | undefined

  constructor(options: Pick<Options, 'mapsAsObjects' | 'int64AsType' | 'copyBuffers'>, maxDepth?: number) {
    this.#unpackr = new Unpackr({ ...options, useRecords: false })
    this.#maxDepth = maxDepth
  }

  /** Throws unless the bytes are exactly one plain value. */
  decode(bytes: Uint8Array): unknown {
    this.#lengthOfFirst(bytes)
    return this.#unpackr.unpack(bytes)
  }

  /** Decodes the value at the start of the bytes. `validate` gets its bytes first, and can throw. */
  decodeFirst(bytes: Uint8Array, validate: (packed: Uint8Array) => void): { value: unknown; length: number } {
    const packed = bytes.subarray(0, this.#lengthOfFirst(bytes))
    validate(packed)
    return { value: this.#unpackr.unpack(packed), length: packed.length }
  }

  #lengthOfFirst(bytes: Uint8Array): number {
    try {
      this.#scanner.reset(bytes).skip(this.#maxDepth)
      return this.#scanner.at
    } finally {
      // The scanner would keep a large payload in memory.
      this.#scanner.reset(EMPTY)
    }
  }
}
