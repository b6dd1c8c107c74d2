/**
 * Copying, comparing, hashing and decoding byte ranges. `toLatin` and `fromLatin` map each byte to
 * one character, for map keys and compact storage: names need not be valid UTF-8.
 */

/** One array for the whole thread, so it must never be transferred or given to an application. */
export const EMPTY = new Uint8Array(0)

const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })

// memberlist does not limit the length of names, but V8 limits the number of arguments.
const MAX_ARGUMENTS = 4096

export function toLatin(bytes: Uint8Array, start = 0, end = bytes.length): string {
  if (start === end) return ''
  if (end - start > MAX_ARGUMENTS) {
    return toLatin(bytes, start, start + MAX_ARGUMENTS) + toLatin(bytes, start + MAX_ARGUMENTS, end)
  }
  // The spread operator would be ten times slower, since it uses an iterator.
  return Reflect.apply(String.fromCharCode, undefined, bytes.subarray(start, end))
}

export function fromLatin(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < bytes.length; i++) bytes[i] = text.charCodeAt(i)
  return bytes
}

// For the few dozen bytes of a usual message, a loop is faster than TypedArray.set, which
// needs a view.
const MAX_LOOP_COPY_BYTES = 96

export function copy(to: Uint8Array, at: number, from: Uint8Array, start: number, end: number): void {
  if (end - start > MAX_LOOP_COPY_BYTES) to.set(from.subarray(start, end), at)
  else for (let i = start, j = at; i < end; i++, j++) to[j] = from[i]
}

export function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}

/** 32-bit FNV-1a with a final mixing step. */
export function hashOf(seed: number, bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5 ^ seed
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i], 0x01000193)
  // Otherwise the low bits, which select a slot, would depend on only a few bits of the name.
  hash ^= hash >>> 15
  hash = Math.imul(hash, 0x2c1b3c6d)
  return (hash ^ (hash >>> 12)) >>> 0
}

export function isEqualRange(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): boolean {
  if (aEnd - aStart !== bEnd - bStart) return false
  // Names such as web-1 and web-2 differ at the end, so the comparison starts there.
  for (let i = aEnd - 1, j = bEnd - 1; i >= aStart; i--, j--) if (a[i] !== b[j]) return false
  return true
}

/** Unlike a default TextDecoder, it keeps a leading U+FEFF, which is a part of a user's text. */
export function decodeText(bytes: Uint8Array): string {
  return UTF8.decode(bytes)
}

/** Decodes bytes that may be in shared memory, which TextDecoder does not accept. */
export function textOf(bytes: Uint8Array): string {
  let text = ''
  for (const byte of bytes) {
    if (byte >= 128) return UTF8.decode(bytes.slice())
    text += String.fromCharCode(byte)
  }
  return text
}

/** Each block is as large as all earlier blocks together, within these bounds. */
const MIN_BLOCK_BYTES = 1_024
const MAX_BLOCK_BYTES = 64 * 1024

/**
 * Copies messages into large blocks, because allocating a buffer costs more than the copy. A block
 * is freed with the last of its messages.
 */
export class ByteArena {
  #block = new Uint8Array(0)
  #used = 0
  #total = 0

  /** Returns a copy of the bytes from `start` to `end`. */
  keep(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
    const length = end - start
    if (this.#used + length > this.#block.length) {
      const next = Math.min(MAX_BLOCK_BYTES, Math.max(MIN_BLOCK_BYTES, this.#total))
      this.#block = new Uint8Array(Math.max(next, length))
      this.#total += this.#block.length
      this.#used = 0
    }
    const at = this.#used
    this.#used += length
    copy(this.#block, at, bytes, start, end)
    return this.#block.subarray(at, at + length)
  }
}
