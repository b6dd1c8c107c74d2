/** What the list of a snapshot tells about the encoding of its state, without encoding it. */
import { ARRAY, DICTIONARY, END, RECORD } from './snapshot-marks.ts'

/** No character takes more in JSON, or in the path of an annotation. */
const MAX_CHARACTER_BYTES = 6
/** Each of these includes the quotes, brackets and commas around it. */
const MAX_BYTES = { text: 5, integer: 14, number: 28, annotation: 28, index: 10, fields: 80 } as const
const LIKELY_BYTES = { text: 3, typed: 30, other: 5 } as const

export interface StateSize {
  /** About the length of the encoding. */
  readonly likelyLength: number
  /** The encoding has at most so many bytes. */
  readonly maxBytes: number
  readonly nanCount: number
  /** Whether a part is more than JSON, such as a Date. */
  readonly hasTypes: boolean
}

export function measure(parts: readonly unknown[]): StateSize {
  const measurer = new Measurer(parts)
  measurer.add(0)
  const { likelyLength, maxBytes, nanCount, hasTypes } = measurer
  return { likelyLength, maxBytes, nanCount, hasTypes }
}

class Measurer {
  likelyLength = 0
  maxBytes: number = MAX_BYTES.fields
  nanCount = 0
  hasTypes = false
  readonly #parts: readonly unknown[]
  #at = 0

  constructor(parts: readonly unknown[]) {
    this.#parts = parts
  }

  /** Takes the next value. `pathBytes`: what its path would take in an annotation. */
  add(pathBytes: number): void {
    const part = this.#parts[this.#at++]
    if (typeof part === 'string') return this.#addText(part)
    if (typeof part === 'object' && part !== null) return this.#addObject(pathBytes)
    this.likelyLength += LIKELY_BYTES.other
    const isShort =
      typeof part === 'number' ? (part | 0) === part : typeof part === 'boolean' || part === null
    this.maxBytes += isShort ? MAX_BYTES.integer : MAX_BYTES.number
    if (isShort || Number.isFinite(part)) return
    this.hasTypes = true
    this.maxBytes += MAX_BYTES.annotation + pathBytes
    if (typeof part === 'bigint') this.#addText(String(part))
    else if (Number.isNaN(part)) this.nanCount += 1
  }

  #addText(text: string): void {
    this.likelyLength += text.length + LIKELY_BYTES.text
    this.maxBytes += MAX_CHARACTER_BYTES * text.length + MAX_BYTES.text
  }

  #addObject(pathBytes: number): void {
    const parts = this.#parts
    const mark = parts[this.#at++]
    const hasKeys = mark === RECORD || mark === DICTIONARY
    const isJson = mark === RECORD || mark === ARRAY
    this.likelyLength += isJson ? LIKELY_BYTES.other : LIKELY_BYTES.typed
    // Any object can be listed as shared. One that is more than JSON is also listed with its type.
    this.maxBytes += MAX_BYTES.integer + pathBytes
    if (!isJson) this.maxBytes += 2 * MAX_BYTES.annotation + pathBytes
    this.hasTypes ||= !isJson
    while (parts[this.#at] !== END) {
      const key = hasKeys ? parts[this.#at++] : undefined
      if (typeof key === 'string') this.#addText(key)
      this.add(pathBytes + (typeof key === 'string' ? MAX_CHARACTER_BYTES * key.length + 3 : MAX_BYTES.index))
    }
    this.#at += 1
  }
}
