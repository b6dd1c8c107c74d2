/**
 * The only place where msgpackr decodes. All its input comes from other processes, and msgpackr trusts it:
 * it allocates memory for any length, and its extensions can compile code and repeat values. So each value
 * is scanned first. It must be complete and within the limits, and may have no extension but the timestamp.
 */
import { type Options, Unpackr } from 'msgpackr'
import { EMPTY } from '../../util/bytes.ts'
import { dropsMarks, type MarkedString, markedStringAt, withSecondMarks } from './byte-order-marks.ts'
import { Malformed, Scanner, TOO_DEEP } from './scanner.ts'

/** The levels of arrays and maps in a value. msgpackr decodes them by recursion. */
export const MAX_LEVELS = 500
/** One byte can encode an object, so the memory of a decoded value is estimated and limited. */
const MAX_DECODED_BYTES = 64 * 2 ** 20
const OBJECT_BYTES = 64
const PRIMITIVE_BYTES = 16

const TOO_MANY_LEVELS = `the value has more than ${MAX_LEVELS} levels of nesting`
const TOO_MANY_VALUES =
  'too many values: split the payload into parts of at most 1,000,000 objects or 4,000,000 other values'
const UNKNOWN_EXTENSION = new Malformed('an extension that is no timestamp')
/** The type -1, which is the only one that MessagePack itself defines. */
const TIMESTAMP = 0xff

class PlainScanner extends Scanner {
  /** The strings of the last value that begin with U+FEFF. */
  readonly markedStrings: MarkedString[] = []
  #decodedBytes = 0

  /** The length of the value at the start of the bytes. Throws unless it may be decoded. */
  lengthOfFirst(bytes: Uint8Array): number {
    this.#decodedBytes = 0
    if (this.markedStrings.length > 0) this.markedStrings.length = 0
    try {
      // The values inside the innermost array or map are one level deeper.
      this.reset(bytes).skip(MAX_LEVELS + 1)
      return this.at
    } catch (error) {
      throw error === TOO_DEEP ? new RangeError(TOO_MANY_LEVELS) : error
    } finally {
      // The scanner would keep a large payload in memory.
      this.reset(EMPTY)
    }
  }

  override skipOne(): number {
    const tag = this.bytes[this.at]
    const isFixed = tag >= 0xd4 && tag <= 0xd8
    const isExtension = isFixed || (tag >= 0xc7 && tag <= 0xc9)
    if (isExtension) {
      const lengthBytes = isFixed ? 0 : 2 ** (tag - 0xc7)
      if (this.bytes[this.at + 1 + lengthBytes] !== TIMESTAMP) throw UNKNOWN_EXTENSION
    }
    const isArrayOrMap = (tag >= 0x80 && tag <= 0x9f) || (tag >= 0xdc && tag <= 0xdf)
    const isBinary = tag >= 0xc4 && tag <= 0xc6
    this.#decodedBytes += isArrayOrMap || isBinary || isExtension ? OBJECT_BYTES : PRIMITIVE_BYTES
    if (this.#decodedBytes > MAX_DECODED_BYTES) throw new RangeError(TOO_MANY_VALUES)
    const marked = markedStringAt(this.bytes, this.at)
    if (marked !== undefined) this.markedStrings.push(marked)
    return super.skipOne()
  }
}

const scanner = new PlainScanner()

/** For a sender: throws a RangeError if the receivers would refuse the value that it has encoded. */
export function assertWithinLimits(packed: Uint8Array): void {
  // Each level takes at least one byte.
  if (packed.length > MAX_LEVELS) scanner.lengthOfFirst(packed)
}

/** For a sender that counts the levels itself. The whole value has the level 0. */
export function assertLevel(level: number): void {
  if (level > MAX_LEVELS) throw new RangeError(TOO_MANY_LEVELS)
}

/** The rest of `assertWithinLimits()`, for such a sender. */
export function assertFewValues(packed: Uint8Array): void {
  // Each value takes at least one byte.
  if (packed.length * OBJECT_BYTES > MAX_DECODED_BYTES) scanner.lengthOfFirst(packed)
}

export class PlainDecoder {
  readonly #unpackr: Unpackr

  constructor(options: Pick<Options, 'mapsAsObjects' | 'int64AsType' | 'copyBuffers'>) {
    this.#unpackr = new Unpackr({ ...options, useRecords: false })
  }

  /** Throws unless the bytes are exactly one plain value. */
  decode(bytes: Uint8Array): unknown {
    scanner.lengthOfFirst(bytes)
    return this.#unpackScanned(bytes)
  }

  /** Decodes the value at the start of the bytes. */
  decodeFirst(bytes: Uint8Array): { value: unknown; length: number } {
    const packed = bytes.subarray(0, scanner.lengthOfFirst(bytes))
    return { value: this.#unpackScanned(packed), length: packed.length }
  }

  #unpackScanned(bytes: Uint8Array): unknown {
    const { markedStrings } = scanner
    const losesMarks = markedStrings.length > 0 && dropsMarks((sample) => this.#unpackr.unpack(sample))
    return this.#unpackr.unpack(losesMarks ? withSecondMarks(bytes, markedStrings) : bytes)
  }
}
