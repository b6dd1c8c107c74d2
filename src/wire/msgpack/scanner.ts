/**
 * Steps over msgpack values without decoding them. It is apart from `Reader`, so that the bundle of the
 * client, which only has to find the end of a value, stays small.
 */
import { EMPTY } from '../../util/bytes.ts'

/**
 * Thrown for malformed bytes. There is one instance per reason and no stack, so that a flood of
 * malformed packets costs little.
 */
export class Malformed extends Error {
  readonly reason: string

  constructor(reason: string) {
    const limit = Error.stackTraceLimit
    // An assignment would throw under `--frozen-intrinsics`.
    Reflect.set(Error, 'stackTraceLimit', 0)
    super(`malformed: ${reason}`)
    Reflect.set(Error, 'stackTraceLimit', limit)
    this.reason = reason
  }
}

/** The reason for truncated input. On a stream, more may follow. */
export const UNFINISHED = 'bytes end too soon'

export const TRUNCATED = new Malformed(UNFINISHED)
export const WRONG_TYPE = new Malformed('another type than expected')
export const TOO_DEEP = new Malformed('values nested too deep')

/** Deepest nesting that `skip` follows; legal messages have four levels. */
const MAX_DEPTH = 32

/** Lengths of the values with type bytes ca to d8: floats, numbers and short extensions. */
const FIXED_LENGTHS = [4, 8, 1, 2, 4, 8, 1, 2, 4, 8, 2, 3, 5, 9, 17]

export class Scanner {
  bytes: Uint8Array = EMPTY
  at = 0
  end = 0

  reset(bytes: Uint8Array, at = 0, end = bytes.length): this {
    this.bytes = bytes
    this.at = at
    this.end = end
    return this
  }

  /** Skips one value of any kind, without recursion. */
  skip(maxDepth = MAX_DEPTH): void {
    // Values left in the innermost list or map, and in those around it.
    let left = 1
    const around: number[] = []
    while (left > 0 || around.length > 0) {
      if (left === 0) {
        left = around.pop() ?? 0
        continue
      }
      left -= 1
      const inside = this.skipOne()
      if (inside === 0) continue
      if (around.length + 1 >= maxDepth) throw TOO_DEEP
      around.push(left)
      left = inside
    }
  }

  /** Skips one header or simple value, and returns how many values it contains. */
  skipOne(): number {
    const type = this.nextByte()
    if (type < 0x80 || type >= 0xe0) return 0
    if (type < 0x90) return 2 * (type & 0x0f)
    if (type < 0xa0) return type & 0x0f
    if (type < 0xc0) return this.#over(type & 0x1f)
    switch (type) {
      case 0xc0:
      case 0xc2:
      case 0xc3:
        return 0
      case 0xc4:
      case 0xd9:
        return this.#over(this.nextByte())
      case 0xc5:
      case 0xda:
        return this.#over(this.nextU16())
      case 0xc6:
      case 0xdb:
        return this.#over(this.nextU32())
      case 0xc7:
        return this.#over(this.nextByte() + 1)
      case 0xc8:
        return this.#over(this.nextU16() + 1)
      case 0xc9:
        return this.#over(this.nextU32() + 1)
      case 0xdc:
        return this.nextU16()
      case 0xdd:
        return this.nextU32()
      case 0xde:
        return 2 * this.nextU16()
      case 0xdf:
        return 2 * this.nextU32()
      case 0xc1:
        throw WRONG_TYPE
      default:
        return this.#over(FIXED_LENGTHS[type - 0xca])
    }
  }

  #over(length: number): 0 {
    this.need(length)
    this.at += length
    return 0
  }

  protected nextByte(): number {
    if (this.at >= this.end) throw TRUNCATED
    return this.bytes[this.at++]
  }

  protected need(length: number): void {
    if (this.at + length > this.end) throw TRUNCATED
  }

  protected nextU16(): number {
    this.need(2)
    const value = (this.bytes[this.at] << 8) | this.bytes[this.at + 1]
    this.at += 2
    return value
  }

  protected nextU32(): number {
    this.need(4)
    const { bytes, at } = this
    this.at += 4
    return bytes[at] * 0x100_0000 + ((bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3])
  }
}
