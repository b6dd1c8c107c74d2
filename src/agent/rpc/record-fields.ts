/**
 * The fields of a record from a peer. A record can be a map, an array in declaration order, or nil.
 * A missing field is zero. Integers may arrive as doubles, and strings as bytes or vice versa,
 * since their meaning is unambiguous. Other types are rejected.
 */
import { RpcMalformed } from './reader.ts'

const ENCODER = new TextEncoder()
const DECODER = new TextDecoder()

export const U64_MAX = 2n ** 64n - 1n

export class Fields {
  readonly #values: ReadonlyMap<string, unknown>

  /** `order` has the names of the fields in the order of declaration. */
  constructor(record: unknown, order: readonly string[]) {
    this.#values = valuesOf(record, order)
  }

  has(name: string): boolean {
    return this.#values.has(name)
  }

  text(name: string): string {
    return textFrom(name, this.#values.get(name))
  }

  /** Null if the field is missing or nil. An empty byte string stays empty. */
  bytes(name: string): Uint8Array | null {
    const value = this.#values.get(name) ?? null
    if (value === null || value instanceof Uint8Array) return value
    if (typeof value === 'string') return ENCODER.encode(value)
    if (Array.isArray(value) && value.every((item) => isInteger(item) && item >= 0 && item < 256)) {
      return Uint8Array.from(value, Number)
    }
    throw refused(name, 'bytes')
  }

  bool(name: string): boolean {
    const value = this.#values.get(name) ?? false
    if (typeof value === 'boolean') return value
    if (value === 0 || value === 1) return value === 1
    throw refused(name, 'true or false')
  }

  /** An integer within bounds that a double holds exactly. */
  int(name: string, min: number, max: number): number {
    return Number(integerFrom(name, this.#values.get(name), BigInt(min), BigInt(max)))
  }

  /** An integer of up to 64 bits. It is a bigint only if a number would not be exact. */
  long(name: string, min: bigint, max: bigint): number | bigint {
    return exact(integerFrom(name, this.#values.get(name), min, max))
  }

  float(name: string): number {
    return floatFrom(name, this.#values.get(name))
  }

  /** Null if the field is missing or nil. */
  floats(name: string): number[] | null {
    return this.#list(name)?.map((item) => floatFrom(name, item)) ?? null
  }

  texts(name: string): string[] {
    return this.#list(name)?.map((item) => textFrom(name, item)) ?? []
  }

  /** The records of a list, which are read one by one. */
  records(name: string): unknown[] {
    return this.#list(name) ?? []
  }

  record(name: string): unknown {
    return this.#values.get(name) ?? null
  }

  /**
   * A map of strings; null if the field is missing or nil. For duplicate keys, the last one wins.
   */
  tags(name: string): Record<string, string> | null {
    return tagsFrom(name, this.#values.get(name))
  }

  /** A map of integers. */
  counts(name: string): Map<string, number> {
    const value = this.#values.get(name) ?? new Map<unknown, unknown>()
    if (!(value instanceof Map)) throw refused(name, 'a map')
    const entries = [...value].map(([key, count]): [string, number] => [
      textFrom(name, key),
      Number(integerFrom(name, count, -(2n ** 53n), 2n ** 53n)),
    ])
    return new Map(entries)
  }

  #list(name: string): unknown[] | null {
    const value = this.#values.get(name) ?? null
    if (value === null || Array.isArray(value)) return value
    throw refused(name, 'a list')
  }
}

/** A map of strings as an object without a prototype, since the names come from the network. */
export function tagsFrom(name: string, value: unknown): Record<string, string> | null {
  if (value === undefined || value === null) return null
  if (!(value instanceof Map)) throw refused(name, 'a map')
  const tags: Record<string, string> = Object.create(null)
  for (const [key, text] of value) tags[textFrom(name, key)] = textFrom(name, text)
  return tags
}

function valuesOf(record: unknown, order: readonly string[]): ReadonlyMap<string, unknown> {
  if (record === null) return new Map()
  if (Array.isArray(record)) {
    return new Map(order.slice(0, record.length).map((name, i): [string, unknown] => [name, record[i]]))
  }
  if (!(record instanceof Map)) throw new RpcMalformed('a record is a map, an array or nil')
  const values = new Map<string, unknown>()
  for (const [key, value] of record) {
    if (typeof key !== 'string' && !(key instanceof Uint8Array))
      throw new RpcMalformed('the name of a field is text')
    values.set(textFrom('', key), value)
  }
  return values
}

function textFrom(name: string, value: unknown): string {
  if (typeof value === 'string') return value
  if (value === undefined || value === null) return ''
  if (value instanceof Uint8Array) return DECODER.decode(value)
  throw refused(name, 'text')
}

function isInteger(value: unknown): value is number | bigint {
  return typeof value === 'bigint' || Number.isInteger(value)
}

function integerFrom(name: string, value: unknown, min: bigint, max: bigint): bigint {
  const given = value ?? 0
  if (isInteger(given)) {
    const whole = BigInt(given)
    if (whole >= min && whole <= max) return whole
  }
  throw refused(name, `an integer from ${min} to ${max}`)
}

function exact(whole: bigint): number | bigint {
  const number = Number(whole)
  return Number.isSafeInteger(number) ? number : whole
}

function floatFrom(name: string, value: unknown): number {
  const given = value ?? 0
  if (typeof given === 'number') return given
  if (typeof given === 'bigint') return Number(given)
  throw refused(name, 'a number')
}

function refused(name: string, expected: string): RpcMalformed {
  return new RpcMalformed(`field ${name} is not ${expected}`)
}
