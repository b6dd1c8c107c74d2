/**
 * LZW as used by memberlist, which is Go's `compress/lzw`: least significant bit first, 8-bit
 * literals, codes of 9 to 12 bits. The output is byte-identical to Go's. Both directions work in
 * slices, because the state of a large cluster takes 100 ms.
 */

const CLEAR_CODE = 256
const END_CODE = 257
const MIN_WIDTH = 9
const MAX_WIDTH = 12
const MAX_CODES = 4096
/** Code at which the compressor clears its table. 4095 is never used. */
const TABLE_FULL_CODE = 4095

/** The size of the compressor's hash table. Four slots per code keep the chains short. */
const MAX_SLOT_BITS = 14
const SLOTS_PER_CODE = 4
/** Multiplier that spreads (code, byte) pairs over the slots. */
const HASH_MULTIPLIER = 0x9e3779b1
/** Bits of a code in a slot. The pair is above them. */
const CODE_BITS = 12
const CODE_MASK = MAX_CODES - 1

// The tables of the last finished message. New ones for each would take 224 KiB for one TCP ping, and
// V8 responds to that much external memory with full collections.
let spareCompressorTables: [Uint32Array, Uint32Array] | undefined
let spareDecompressorTables: [Int32Array, Int32Array] | undefined

export class Compressor {
  readonly #input: Uint8Array
  #at = 0
  #output: Uint8Array
  #used = 0
  #pending = 0
  #pendingBits = 0
  #width = MIN_WIDTH
  #high = END_CODE
  #code = -1
  /** Each slot holds a 20-bit (code, byte) pair and the 12-bit code for it, or 0 if empty. */
  readonly #table: Uint32Array
  /**
   * For each code: the byte that last followed it, plus 1, and the 12-bit code for both. The
   * members of a state are similar, so the same byte usually follows again, which saves a hash
   * lookup.
   */
  readonly #latest: Uint32Array
  /** A short input has few codes, so it uses and clears only the start of the tables. */
  readonly #slotBits: number

  constructor(input: Uint8Array) {
    const [table, latest] = spareCompressorTables ?? [
      new Uint32Array(1 << MAX_SLOT_BITS),
      new Uint32Array(MAX_CODES),
    ]
    spareCompressorTables = undefined
    this.#input = input
    this.#slotBits = Math.min(MAX_SLOT_BITS, Math.ceil(Math.log2(SLOTS_PER_CODE * (input.length + 1))))
    this.#table = table.fill(0, 0, 1 << this.#slotBits)
    this.#latest = latest.fill(0, 0, END_CODE + 1 + input.length)
    this.#output = new Uint8Array(64 + (input.length >> 1))
    this.#emit(CLEAR_CODE)
  }

  /** Compresses up to `bytes` more of the input; true once everything is done. No step may follow then. */
  step(bytes: number): boolean {
    const input = this.#input
    const until = Math.min(input.length, this.#at + bytes)
    if (this.#code < 0 && this.#at < until) this.#code = input[this.#at++]
    if (this.#at < until) this.#take(until)
    if (this.#at < input.length) return false
    this.#finish()
    spareCompressorTables = [this.#table, this.#latest]
    return true
  }

  result(): Uint8Array {
    return this.#output.subarray(0, this.#used)
  }

  /** Consumes the input up to an index. This is the hot loop, so it keeps its state in locals. */
  #take(until: number): void {
    const input = this.#input
    const table = this.#table
    const latest = this.#latest
    const shift = 32 - this.#slotBits
    const mask = (1 << this.#slotBits) - 1
    let code = this.#code
    for (let at = this.#at; at < until; at++) {
      const byte = input[at]
      const likely = latest[code]
      if (likely >>> CODE_BITS === byte + 1) {
        code = likely & CODE_MASK
        continue
      }
      const pair = (code << 8) | byte
      let slot = Math.imul(pair, HASH_MULTIPLIER) >>> shift
      let entry = table[slot]
      while (entry !== 0 && entry >>> CODE_BITS !== pair) {
        slot = (slot + 1) & mask
        entry = table[slot]
      }
      if (entry !== 0) {
        latest[code] = ((byte + 1) << CODE_BITS) | (entry & CODE_MASK)
        code = entry & CODE_MASK
        continue
      }
      this.#emit(code)
      if (!this.#advance()) {
        table[slot] = (pair << CODE_BITS) | this.#high
        latest[code] = ((byte + 1) << CODE_BITS) | this.#high
      }
      code = byte
    }
    this.#code = code
    this.#at = until
  }

  /** Counts a written code; true if the table was cleared. */
  #advance(): boolean {
    this.#high += 1
    if (this.#high === 1 << this.#width) this.#width += 1
    if (this.#high !== TABLE_FULL_CODE) return false
    this.#emit(CLEAR_CODE)
    this.#table.fill(0)
    this.#latest.fill(0)
    this.#width = MIN_WIDTH
    this.#high = END_CODE
    return true
  }

  #finish(): void {
    if (this.#code >= 0) {
      this.#emit(this.#code)
      this.#advance()
      this.#code = -1
    }
    this.#emit(END_CODE)
    if (this.#pendingBits > 0) this.#put(this.#pending & 255)
    this.#pendingBits = 0
  }

  #emit(code: number): void {
    this.#pending |= code << this.#pendingBits
    this.#pendingBits += this.#width
    while (this.#pendingBits >= 8) {
      this.#put(this.#pending & 255)
      this.#pending >>>= 8
      this.#pendingBits -= 8
    }
  }

  #put(byte: number): void {
    if (this.#used === this.#output.length) {
      const grown = new Uint8Array(this.#output.length * 2)
      grown.set(this.#output)
      this.#output = grown
    }
    this.#output[this.#used++] = byte
  }
}

export type Expansion = 'more' | 'done' | 'malformed' | 'too large'

const INITIAL_OUTPUT_BYTES = 256

export class Decompressor {
  readonly #input: Uint8Array
  readonly #limit: number
  #at = 0
  #output: Uint8Array
  #used = 0
  #pending = 0
  #pendingBits = 0
  #width = MIN_WIDTH
  /** The highest code defined so far, including the one being defined. */
  #high = END_CODE
  /** Where the string of the last code begins in the output, and its length; -1 after a clear. */
  #lastStart = -1
  #lastLength = 0
  // The string of code c lies in the output, at #starts[c] with #lengths[c] bytes.
  readonly #starts: Int32Array
  readonly #lengths: Int32Array

  /** `limit` is the maximum output size in bytes. */
  constructor(input: Uint8Array, limit: number) {
    const [starts, lengths] = spareDecompressorTables ?? [
      new Int32Array(MAX_CODES),
      new Int32Array(MAX_CODES),
    ]
    spareDecompressorTables = undefined
    this.#starts = starts
    this.#lengths = lengths
    this.#input = input
    this.#limit = limit
    this.#output = new Uint8Array(Math.min(limit, Math.max(INITIAL_OUTPUT_BYTES, input.length * 3)))
  }

  /** Writes about `bytes` more of output. A further step may follow only after `more`. */
  step(bytes: number): Expansion {
    const expansion = this.#expand(this.#used + bytes)
    if (expansion !== 'more') spareDecompressorTables = [this.#starts, this.#lengths]
    return expansion
  }

  #expand(until: number): Expansion {
    while (this.#used < until) {
      const code = this.#next()
      if (code === END_CODE) return 'done'
      if (code < 0) return 'malformed'
      if (code === CLEAR_CODE) {
        this.#width = MIN_WIDTH
        this.#high = END_CODE
        this.#lastStart = -1
        continue
      }
      const outcome = this.#write(code)
      if (outcome !== 'more') return outcome
    }
    return 'more'
  }

  result(): Uint8Array {
    return this.#output.subarray(0, this.#used)
  }

  /** The next code; -1 if the input ends too soon. */
  #next(): number {
    while (this.#pendingBits < this.#width) {
      if (this.#at === this.#input.length) return -1
      this.#pending |= this.#input[this.#at++] << this.#pendingBits
      this.#pendingBits += 8
    }
    const code = this.#pending & ((1 << this.#width) - 1)
    this.#pending >>>= this.#width
    this.#pendingBits -= this.#width
    return code
  }

  #write(code: number): Expansion {
    const hasLast = this.#lastStart >= 0
    // A code that is still being defined stands for the last string plus its first byte.
    const isOwn = code > this.#high || (code === this.#high + 1 && hasLast)
    if (code > (hasLast ? this.#high + 1 : 255)) return 'malformed'
    const length = code < 256 ? 1 : isOwn ? this.#lastLength + 1 : this.#lengths[code]
    if (this.#used + length > this.#limit) return 'too large'
    this.#reserve(length)
    const start = this.#used
    const output = this.#output
    if (code < 256) output[start] = code
    else {
      const from = isOwn ? this.#lastStart : this.#starts[code]
      for (let i = 0; i < length; i++) output[start + i] = output[from + i]
    }
    this.#used += length
    this.#define(start, length)
    return 'more'
  }

  /**
   * Each code but the first after a clear defines a new one: the previous string plus the first
   * byte of its own.
   */
  #define(start: number, length: number): void {
    if (this.#lastStart >= 0 && this.#high < MAX_CODES - 1) {
      this.#high += 1
      this.#starts[this.#high] = this.#lastStart
      this.#lengths[this.#high] = this.#lastLength + 1
      if (this.#high + 1 >= 1 << this.#width && this.#width < MAX_WIDTH) this.#width += 1
    }
    this.#lastStart = start
    this.#lastLength = length
  }

  #reserve(more: number): void {
    const needed = this.#used + more
    if (needed <= this.#output.length) return
    const grown = new Uint8Array(Math.min(this.#limit, Math.max(needed, this.#output.length * 2)))
    grown.set(this.#output.subarray(0, this.#used))
    this.#output = grown
  }
}

/** Compresses in one call. */
export function compress(input: Uint8Array): Uint8Array {
  const compressor = new Compressor(input)
  compressor.step(input.length + 1)
  return compressor.result()
}

/** Decompresses in one call; undefined if the input is malformed or the output exceeds `limit`. */
export function expand(input: Uint8Array, limit: number): Uint8Array | undefined {
  const decompressor = new Decompressor(input, limit)
  return decompressor.step(limit + 1) === 'done' ? decompressor.result() : undefined
}
