/**
 * What a state was at one moment, as a flat list of its objects, keys and values. Comparing a state with that
 * list allocates nothing, and takes a fraction of the time of an encoding. The state stays an ordinary object.
 *
 * An object is listed as itself, a mark for its type, its parts, and `END`. No state contains a symbol.
 */
import { InvalidArgument } from '../../errors/errors.ts'
import { encode, STATE_RULES } from './encoding.ts'
import { ARRAY, BUFFER, BYTES, DATE, DICTIONARY, END, MAP, RECORD, SET } from './snapshot-marks.ts'
import { measure, type StateSize } from './snapshot-size.ts'
import {
  isBytes,
  isDate,
  isMap,
  isPlainArray,
  isRecord,
  isSet,
  MAX_DEPTH,
  MAX_VALUES,
  textOfBytes,
} from './value-types.ts'

/** An entry of the list stands for at least one byte of JSON, and no state has half as many bytes. */
const MAX_PARTS = 2 * MAX_VALUES
/** Each comparison turns bytes into strings. Short ones are cheap, while V8 maps new memory for each long one. */
const BYTES_PER_PART = 2 ** 15

export class StateSnapshot {
  static readonly EMPTY = new StateSnapshot([], true)
  readonly #parts: readonly unknown[]
  /** Undefined until it is needed. */
  #isTree: boolean | undefined

  private constructor(parts: readonly unknown[], isTree: true | undefined) {
    this.#parts = parts
    this.#isTree = isTree
  }

  /** Returns this snapshot if the state has the same objects and values. Throws InvalidArgument as `encode()` does. */
  after(state: unknown): StateSnapshot {
    const recorder = new Recorder(this.#parts)
    if (!recorder.add(state, 0)) {
      // The encoding names the part that it refuses.
      encode('state', state, STATE_RULES)
      throw new InvalidArgument(`state is too large: it has over ${MAX_PARTS} parts`)
    }
    if (!recorder.hasChanged) return this
    return new StateSnapshot(recorder.end(), this.#isTree && !recorder.hasMovedObjects ? true : undefined)
  }

  /** Whether both have the same encoding. `items = items.filter()` can replace an object by an equal one. */
  equals(other: StateSnapshot): boolean {
    const [parts, others] = [this.#parts, other.#parts]
    if (parts.length !== others.length) return false
    const [successors, predecessors] = [new Map<unknown, unknown>(), new Map<unknown, unknown>()]
    for (let i = 0; i < parts.length; i++) {
      if (isSame(parts[i], others[i])) continue
      if (!isObject(parts[i]) || !isObject(others[i])) return false
      successors.set(parts[i], others[i])
      predecessors.set(others[i], parts[i])
    }
    // The same places must share an object.
    return parts.every(
      (part, i) =>
        !isObject(part) ||
        ((successors.get(part) ?? part) === others[i] && (predecessors.get(others[i]) ?? others[i]) === part),
    )
  }

  /** Whether no object occurs twice. */
  isTree(): boolean {
    if (this.#isTree !== undefined) return this.#isTree
    const objects = this.#parts.filter(isObject)
    this.#isTree = new Set(objects).size === objects.length
    return this.#isTree
  }

  measure(): StateSize {
    return measure(this.#parts)
  }

  /** The state as it was, made of new objects. */
  copy(): unknown {
    const parts = this.#parts
    const copies = new Map<object, unknown>()
    let at = 0
    const next = (): unknown => {
      const part = parts[at++]
      if (!isObject(part)) return part
      const mark = parts[at++]
      const items: unknown[] = []
      while (parts[at] !== END) items.push(next())
      at += 1
      return copies.get(part) ?? copies.set(part, objectOf(mark, items)).get(part)
    }
    return next()
  }
}

/** Follows the former list, and copies it at the first difference. */
class Recorder {
  /** Whether an object stands where the former list does not have it. */
  hasMovedObjects = false
  readonly #former: readonly unknown[]
  #changed: unknown[] | undefined
  #at = 0

  constructor(former: readonly unknown[]) {
    this.#former = former
  }

  get hasChanged(): boolean {
    return this.#changed !== undefined
  }

  /** Returns false for a value that cannot be encoded. */
  add(value: unknown, depth: number): boolean {
    if (isObject(value)) return this.#addObject(value, depth)
    return this.#put(value) || (typeof value !== 'function' && typeof value !== 'symbol')
  }

  /** The new list. One that has grown is copied, since it has spare room. */
  end(): readonly unknown[] {
    const parts = this.#changed ?? this.#former
    return this.#at === this.#former.length ? parts : parts.slice(0, this.#at)
  }

  #addObject(value: object, depth: number): boolean {
    const isKnown = this.#put(value)
    if (depth === MAX_DEPTH || this.#at > MAX_PARTS) return false
    if (!isKnown) this.hasMovedObjects = true
    const mark = isKnown ? this.#former[this.#at] : markOf(value)
    this.#put(mark)
    const isValid = this.#addParts(value, mark, depth + 1)
    this.#put(END)
    return isValid
  }

  #addParts(value: object, mark: unknown, depth: number): boolean {
    if (is<Record<string, unknown>>(value, mark === RECORD || mark === DICTIONARY)) {
      for (const key in value) {
        this.#put(key)
        if (!this.add(value[key], depth)) return false
      }
      return true
    }
    if (!is<unknown[]>(value, mark === ARRAY)) return this.#addRareParts(value, mark, depth)
    for (let i = 0; i < value.length; i++)
      if ((value[i] === undefined && !(i in value)) || !this.add(value[i], depth)) return false
    return true
  }

  #addRareParts(value: object, mark: unknown, depth: number): boolean {
    if (is<Date>(value, mark === DATE))
      return !Number.isNaN(value.getTime()) && this.add(value.getTime(), depth)
    if (is<Uint8Array>(value, mark === BUFFER || mark === BYTES)) {
      for (let at = 0; at < value.length; at += BYTES_PER_PART)
        this.#put(textOfBytes(value.subarray(at, at + BYTES_PER_PART), 'latin1'))
      return true
    }
    if (is<Set<unknown>>(value, mark === SET)) {
      for (const item of value) if (!this.add(item, depth)) return false
      return true
    }
    if (!is<Map<unknown, unknown>>(value, mark === MAP)) return false
    for (const [key, item] of value) if (!this.add(key, depth) || !this.add(item, depth)) return false
    return true
  }

  /** Returns whether the former list has it in this place. */
  #put(part: unknown): boolean {
    const at = this.#at++
    if (at < this.#former.length && isSame(this.#former[at], part)) return true
    this.#changed ??= this.#former.slice()
    this.#changed[at] = part
    return false
  }
}

function markOf(value: object): symbol | undefined {
  if (isPlainArray(value)) return ARRAY
  if (isRecord(value)) return Object.getPrototypeOf(value) === null ? DICTIONARY : RECORD
  if (isDate(value)) return DATE
  if (isBytes(value)) return Buffer.isBuffer(value) ? BUFFER : BYTES
  if (isMap(value)) return MAP
  return isSet(value) ? SET : undefined
}

function objectOf(mark: unknown, items: unknown[]): object {
  if (mark === ARRAY) return items
  if (mark === SET) return new Set(items)
  if (mark === DATE) return new Date(Number(items[0]))
  if (mark === BUFFER) return Buffer.from(items.join(''), 'latin1')
  if (mark === BYTES) return new Uint8Array(Buffer.from(items.join(''), 'latin1'))
  const rows: [unknown, unknown][] = []
  for (let i = 0; i < items.length; i += 2) rows.push([items[i], items[i + 1]])
  if (mark === MAP) return new Map(rows)
  const record = Object.fromEntries(rows)
  return mark === DICTIONARY ? Object.setPrototypeOf(record, null) : record
}

/** The mark of an object is its type, so a known object needs no further test. */
function is<Type extends object>(_value: object, hasMark: boolean): _value is Type {
  return hasMark
}

function isObject(part: unknown): part is object {
  return typeof part === 'object' && part !== null
}

/** NaN is itself, and -0 is 0, as in the encoding. */
function isSame(a: unknown, b: unknown): boolean {
  return a === b || Object.is(a, b)
}
