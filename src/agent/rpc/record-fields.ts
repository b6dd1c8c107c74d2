/**
 * The fields of a record from a peer. A record can be a map, an array in declaration order, or nil.
 * A missing field is zero. Integers may arrive as doubles, and strings as bytes or vice versa,
 * since their meaning is unambiguous. Other types are rejected.
 */
import { decodeText } from '../../util/bytes.ts'
import { RpcMalformed } from './reader.ts'

const ENCODER = new TextEncoder()

export const U64_MAX = 2n ** 64n - 1n

/** Null if the field is missing or nil. An empty byte string stays empty. */
export function bytesFrom(name: string, value: unknown = null): Uint8Array | null {
  if (value === null || value instanceof Uint8Array) return value
  if (typeof value === 'string') return ENCODER.encode(value)
  if (Array.isArray(value) && value.every((item) => isInteger(item) && item >= 0 && item < 256)) {
    return Uint8Array.from(value, Number)
  }
  throw refused(name, 'bytes')
}

export function boolFrom(name: string, value: unknown): boolean {
  const given = value ?? false
  if (typeof given === 'boolean') return given
  if (given === 0 || given === 1) return given === 1
  throw refused(name, 'true or false')
}

export function listFrom(name: string, value: unknown): unknown[] {
  const given = value ?? []
  if (Array.isArray(given)) return given
  throw refused(name, 'a list')
}

/** A map of integers. */
export function countsFrom(name: string, value: unknown): Map<string, number> {
  if (!(value instanceof Map)) throw refused(name, 'a map')
  const entries = [...value].map(([key, count]): [string, number] => [
    textFrom(name, key),
    Number(integerFrom(name, count, -(2n ** 53n), 2n ** 53n)),
  ])
  return new Map(entries)
}

/**
 * A map of strings as an object without a prototype, since the names come from the network. Null if
 * the field is missing or nil. For duplicate keys, the last one wins.
 */
export function tagsFrom(name: string, value: unknown): Record<string, string> | null {
  if (value === undefined || value === null) return null
  if (!(value instanceof Map)) throw refused(name, 'a map')
  const tags: Record<string, string> = Object.create(null)
  for (const [key, text] of value) tags[textFrom(name, key)] = textFrom(name, text)
  return tags
}

/** The values of a record by name. `order` has the names of the fields in the order of declaration. */
export function fieldsOf(record: unknown, order: readonly string[]): ReadonlyMap<string, unknown> {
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

export function textFrom(name: string, value: unknown): string {
  if (typeof value === 'string') return value
  if (value === undefined || value === null) return ''
  if (value instanceof Uint8Array) return decodeText(value)
  throw refused(name, 'text')
}

function isInteger(value: unknown): value is number | bigint {
  return typeof value === 'bigint' || Number.isInteger(value)
}

/** An integer of up to 64 bits. It is a bigint only if a number would not be exact. */
export function integerFrom(name: string, value: unknown, min: bigint, max: bigint): number | bigint {
  const given = value ?? 0
  if (!isInteger(given) || given < min || given > max) throw refused(name, `an integer from ${min} to ${max}`)
  const whole = BigInt(given)
  return Number.isSafeInteger(Number(whole)) ? Number(whole) : whole
}

export function floatFrom(name: string, value: unknown): number {
  const given = value ?? 0
  if (typeof given === 'number') return given
  if (typeof given === 'bigint') return Number(given)
  throw refused(name, 'a number')
}

function refused(name: string, expected: string): RpcMalformed {
  return new RpcMalformed(`field ${name} is not ${expected}`)
}
