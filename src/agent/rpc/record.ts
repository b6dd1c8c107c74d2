/**
 * A record of the RPC protocol, described once: its type, its reader and its writer follow from its
 * fields. They stand in the order of Go's struct, since peers may send a record as an array. Here
 * it is written as a map, in the order of the names.
 */
import {
  boolFrom,
  bytesFrom,
  countsFrom,
  fieldsOf,
  floatFrom,
  integerFrom,
  listFrom,
  tagsFrom,
  textFrom,
  U64_MAX,
} from './record-fields.ts'
import type { RpcWriter } from './writer.ts'

export interface Codec<Value> {
  /** Null, the missing record, is read as one whose fields are all missing. */
  read(record: unknown): Value
  write(writer: RpcWriter, value: Value): void
}

export type ValueOf<Of> = Of extends Codec<infer Value> ? Value : never

/** How the values of a field are read and written. */
export interface Kind<Value> {
  /** `given` is undefined for a missing field. `name` is for the error. */
  read(name: string, given: unknown): Value
  write(writer: RpcWriter, value: Value): void
  /** Whether a record is written without its field if that has this value. */
  isLeftOut?(value: Value): boolean
}

const kind = <Value>(read: Kind<Value>['read'], write: Kind<Value>['write']): Kind<Value> => ({ read, write })

export const text = kind(textFrom, (writer, value: string) => writer.text(value))
export const optionalText: Kind<string> = { ...text, isLeftOut: (value) => value === '' }
export const bool = kind(boolFrom, (writer, value: boolean) => writer.bool(value))
export const float = kind(floatFrom, (writer, value: number) => writer.float(value))
export const int = (min: number, max: number) =>
  kind(
    (name, given) => Number(integerFrom(name, given, BigInt(min), BigInt(max))),
    (writer, value: number) => writer.int(value),
  )
const long = (min: bigint, max: bigint) =>
  kind(
    (name, given) => integerFrom(name, given, min, max),
    (writer, value: number | bigint) => writer.int(value),
  )
export const u64 = long(0n, U64_MAX)
export const i64 = long(-(2n ** 63n), 2n ** 63n - 1n)
export const texts = kind(
  (name, given) => listFrom(name, given).map((item) => textFrom(name, item)),
  (writer, value: string[]) => writer.texts(value),
)

// Null if they are missing.

export const bytes = kind(bytesFrom, (writer, value: Uint8Array | null) => writer.bin(value))
export const tags = kind(tagsFrom, (writer, value: Record<string, string> | null) => writer.tags(value))
export const floats = orNull(
  kind(
    (name, given) => listFrom(name, given).map((item) => floatFrom(name, item)),
    (writer, value: number[]) => {
      writer.array(value.length)
      for (const item of value) writer.float(item)
    },
  ),
)
export const counts = orNull(
  kind(countsFrom, (writer, value: Map<string, number>) => {
    writer.map(value.size)
    for (const [key, count] of value) writer.field(key).int(count)
  }),
)

export function orNull<Value>({ read, write }: Kind<Value>): Kind<Value | null> {
  return kind(
    (name, given = null) => (given === null ? null : read(name, given)),
    (writer, value) => (value === null ? writer.nil() : write(writer, value)),
  )
}

/** Reads a missing value as the empty one. */
export function filled<Value>({ read, write }: Kind<Value | null>, empty: () => NoInfer<Value>): Kind<Value> {
  return kind<Value>((name, given) => read(name, given) ?? empty(), write)
}

export function inner<Value>({ read, write }: Codec<Value>): Kind<Value> {
  return kind((_name, given = null) => read(given), write)
}

export function list<Item>({ read, write }: Codec<Item>): Kind<Item[]> {
  return kind(
    (name, given) => listFrom(name, given).map(read),
    (writer, items) => {
      writer.array(items.length)
      for (const item of items) write(writer, item)
    },
  )
}

/** Names of fields that are more than their keys with a capital letter. */
const NAMES: Readonly<Record<string, string>> = { id: 'ID' }
const nameOf = (key: string) => NAMES[key] ?? key[0].toUpperCase() + key.slice(1)

export function record<Value extends object>(
  fields: { readonly [Key in keyof Value]: Kind<Value[Key]> },
): Codec<Value> {
  const declared: { key: Extract<keyof Value, string>; name: string }[] = []
  for (const key in fields) declared.push({ key, name: nameOf(key) })
  const order = declared.map(({ name }) => name)
  const sorted = declared.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const isWhole = (value: Partial<Value>): value is Value => declared.every(({ key }) => key in value)
  return {
    read: (from) => {
      const given = fieldsOf(from, order)
      const value: Partial<Value> = {}
      for (const { key, name } of declared) value[key] = fields[key].read(name, given.get(name))
      if (!isWhole(value)) throw new TypeError('a field was not read')
      return value
    },
    write: (writer, value) => {
      const written = sorted.filter(({ key }) => fields[key].isLeftOut?.(value[key]) !== true)
      writer.map(written.length)
      for (const { key, name } of written) fields[key].write(writer.field(name), value[key])
    },
  }
}

/** A record with one field, for which its value stands. */
export function only<Value>(name: string, { read, write }: Kind<Value>): Codec<Value> {
  return {
    read: (from) => read(name, fieldsOf(from, [name]).get(name)),
    write: (writer, value) => {
      writer.map(1)
      write(writer.field(name), value)
    },
  }
}
