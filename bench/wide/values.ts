/** The payloads, and how a program without Folkmoot encodes and validates them. */
import { randomBytes } from 'node:crypto'
import type { ZodType } from 'zod'
import type { Outgoing } from '../messaging/clients/client.ts'
import type { Row } from './rows.ts'

export const KEY = Buffer.alloc(32, 7).toString('base64')
export const WORKERS = { tags: { role: 'worker' } }
export const HEADERS = { tenant: 'acme', 'request-id': '0b9e4f52-7d1c-4a8e', locale: 'en-GB' }

/** Each new entry replaces the oldest. */
export const PRESENCE = { entries: 5_000, rooms: 500 }

const ITEM_BYTES = 95
const DATED_ITEM_BYTES = 110

export type Value = Uint8Array | string | object

export interface Codec {
  encode(value: unknown): Outgoing
  decode(payload: Uint8Array | string): unknown
}

function datedItems(size: number) {
  return Array.from({ length: size / DATED_ITEM_BYTES }, (_, i) => {
    const item = {
      sku: `A-${10_000 + i}`,
      title: `article number ${i}`,
      price: 199 + (i % 977),
      gift: i % 5 === 0,
    }
    // Cloned, so that its strings are flat.
    return structuredClone({ ...item, at: new Date(1e12 + 1_000 * i) })
  })
}

export function payloadOf({ format, size }: Row): Value {
  if (format === 'dates') return datedItems(size)
  if (format === 'date-texts') return JSON.parse(JSON.stringify(datedItems(size)))
  if (format === 'map') return new Map(datedItems(size).map((item) => [item.sku, item]))
  if (format === 'bytes') return randomBytes(size).fill(0, 0, 1)
  if (format === 'letter') return randomBytes(size).fill('P', 0, 1)
  if (format === 'text') return Buffer.alloc(size, 'a line of plain text. ').toString()
  if (format === 'accents') return Buffer.from('déjà vu – naïve text. '.repeat(size / 27)).toString()
  const items = Array.from({ length: size / ITEM_BYTES }, (_, i) => {
    const id = 1_000 + i
    return {
      id,
      name: `customer ${id}`,
      city: 'Lisbon',
      active: id % 3 > 0,
      score: id / 8,
      tags: ['new', 'eu'],
    }
  })
  // Parsed, so that its strings are flat, as those of a database row are.
  return JSON.parse(JSON.stringify({ order: 123_456, state: 'paid', items }))
}

/** Removes the first item of a JSON payload, and adds a new one. */
export function shift(payload: unknown): void {
  const items: object[] = Object(payload).items
  items.push(structuredClone(items.shift() ?? {}))
}

export const isBinary = ({ format }: Row): boolean => format === 'bytes' || format === 'letter'
export const hasDates = ({ format }: Row): boolean => format === 'dates' || format === 'map'
export const hasSchema = ({ format }: Row): boolean => format === 'typed' || format === 'msgpack'

export async function orderSchema(): Promise<ZodType> {
  const { z } = await import('zod')
  const item = z.object({
    id: z.number(),
    name: z.string(),
    city: z.string(),
    active: z.boolean(),
    score: z.number(),
    tags: z.array(z.string()),
  })
  return z.object({ order: z.number(), state: z.string(), items: z.array(item) })
}

function bufferOf(payload: unknown): Buffer {
  if (Buffer.isBuffer(payload)) return payload
  if (payload instanceof Uint8Array) return Buffer.from(payload.buffer, payload.byteOffset, payload.length)
  throw new TypeError('the payload is not binary')
}

const textOf = (payload: Uint8Array | string) =>
  typeof payload === 'string' ? payload : bufferOf(payload).toString()

/** With a schema, the sender and the receiver each validate once. */
export async function codecOf(row: Row): Promise<Codec> {
  if (isBinary(row)) return { encode: bufferOf, decode: (payload) => payload }
  if (row.format === 'json')
    return { encode: (value) => JSON.stringify(value), decode: (payload) => JSON.parse(textOf(payload)) }
  if (!hasSchema(row)) return { encode: String, decode: textOf }
  const schema = await orderSchema()
  if (row.format === 'typed')
    return {
      encode: (value) => JSON.stringify(schema.parse(value)),
      decode: (payload) => schema.parse(JSON.parse(textOf(payload))),
    }
  const { Packr } = await import('msgpackr')
  const packr = new Packr({ useRecords: false })
  return {
    encode: (value) => packr.pack(schema.parse(value)),
    decode: (payload) => schema.parse(packr.unpack(bufferOf(payload))),
  }
}

/** The handlers of services are `async`, and so are these, unless their row says otherwise. */
export function handlerOf<First, Result, Second = void>(
  { isSynchronous }: Row,
  handler: (first: First, second: Second) => Result,
): (first: First, second: Second) => Result | Promise<Result> {
  return isSynchronous ? handler : async (first, second) => handler(first, second)
}

export function topicOf({ topic, variety }: Row, index: number): string {
  return variety === undefined ? topic : `${topic}.${index % variety}`
}

export function topicsOf(row: Row): string[] {
  return Array.from({ length: row.variety ?? 1 }, (_, i) => topicOf(row, i))
}

export async function* partsOf({ parts = 0 }: Row, value: Value): AsyncIterable<Value> {
  for (let i = 0; i < parts; i++) yield value
}
