/**
 * The packed record of a query. It starts like a user event, so `EventReader` reads the name,
 * Lamport time and payload of both. The other fields lie between name and payload:
 *
 *     id u32, flags u32, filters length u32, timeout f64, port u16, source length u16,
 *     relay factor u8, address length u8, address, source, filters
 */

import type { ByteBuffer } from '../util/byte-buffer.ts'
import { copy } from '../util/bytes.ts'
import type { QueryCursor } from '../wire/messages/queries.ts'
import { EVENT, EVENT_HEADER_BYTES, type EventReader } from './event-records.ts'

const QUERY_HEADER_BYTES = 26
const NAME_LENGTH_OFFSET = 6
const PAYLOAD_LENGTH_OFFSET = 8
const LAMPORT_TIME_OFFSET = 12
/** Offsets after the name. */
const FIELD_OFFSETS = {
  id: 0,
  flags: 4,
  filtersLength: 8,
  timeout: 12,
  port: 20,
  sourceLength: 22,
  relayFactor: 24,
  addressLength: 25,
} as const

/** The limit for a query's name and its origin's name, whose length fields have 16 bits. */
export const MAX_QUERY_TEXT_BYTES = 0xffff

/** Writes a query. Its names, filters and payload are copied from the bytes of the cursor. */
export function writeQueryRecord(byteBuffer: ByteBuffer, query: QueryCursor): void {
  const nameLength = query.nameEnd - query.nameStart
  const addressLength = query.addressEnd - query.addressStart
  const sourceLength = query.sourceEnd - query.sourceStart
  const filtersLength = query.filtersEnd - query.filtersStart
  const payloadLength = query.payloadEnd - query.payloadStart
  const length =
    EVENT_HEADER_BYTES +
    nameLength +
    QUERY_HEADER_BYTES +
    addressLength +
    sourceLength +
    filtersLength +
    payloadLength
  const at = byteBuffer.reserve(length)
  const { view, bytes } = byteBuffer
  view.setUint32(at, length, true)
  bytes[at + 4] = EVENT.query
  bytes[at + 5] = 0
  view.setUint16(at + NAME_LENGTH_OFFSET, nameLength, true)
  view.setUint32(at + PAYLOAD_LENGTH_OFFSET, payloadLength, true)
  view.setFloat64(at + LAMPORT_TIME_OFFSET, query.lamportTime, true)
  copy(bytes, at + EVENT_HEADER_BYTES, query.bytes, query.nameStart, query.nameEnd)
  const fields = at + EVENT_HEADER_BYTES + nameLength
  view.setUint32(fields + FIELD_OFFSETS.id, query.id, true)
  view.setUint32(fields + FIELD_OFFSETS.flags, query.flags, true)
  view.setUint32(fields + FIELD_OFFSETS.filtersLength, filtersLength, true)
  view.setFloat64(fields + FIELD_OFFSETS.timeout, query.timeout, true)
  view.setUint16(fields + FIELD_OFFSETS.port, query.port, true)
  view.setUint16(fields + FIELD_OFFSETS.sourceLength, sourceLength, true)
  bytes[fields + FIELD_OFFSETS.relayFactor] = query.relayFactor
  bytes[fields + FIELD_OFFSETS.addressLength] = addressLength
  let to = fields + QUERY_HEADER_BYTES
  copy(bytes, to, query.bytes, query.addressStart, query.addressEnd)
  to += addressLength
  copy(bytes, to, query.bytes, query.sourceStart, query.sourceEnd)
  to += sourceLength
  copy(bytes, to, query.bytes, query.filtersStart, query.filtersEnd)
  to += filtersLength
  copy(bytes, to, query.bytes, query.payloadStart, query.payloadEnd)
}

/** The destination of a response, and the query that it refers to. */
export interface QueryOrigin {
  lamportTime: number
  id: number
  address: Uint8Array
  port: number
  source: Uint8Array
  relayFactor: number
}

/** A decoded query record. Byte fields are copies. */
export interface QueryRecord {
  lamportTime: number
  id: number
  flags: number
  /** How long the origin waits, in milliseconds since this node received the query. */
  timeout: number
  port: number
  relayFactor: number
  address: Uint8Array
  source: Uint8Array
  /** Encoded filters; empty for none. */
  filters: Uint8Array
  name: Uint8Array
  payload: Uint8Array
}

/** Decodes the record at the reader's position. */
export function readQueryRecord(reader: EventReader): QueryRecord {
  const { bytes, at, eventName, payload, lamportTime } = reader
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const fields = at + EVENT_HEADER_BYTES + eventName.length
  const address = fields + QUERY_HEADER_BYTES
  const source = address + bytes[fields + FIELD_OFFSETS.addressLength]
  const filters = source + view.getUint16(fields + FIELD_OFFSETS.sourceLength, true)
  const filtersEnd = filters + view.getUint32(fields + FIELD_OFFSETS.filtersLength, true)
  return {
    lamportTime,
    id: view.getUint32(fields + FIELD_OFFSETS.id, true),
    flags: view.getUint32(fields + FIELD_OFFSETS.flags, true),
    timeout: view.getFloat64(fields + FIELD_OFFSETS.timeout, true),
    port: view.getUint16(fields + FIELD_OFFSETS.port, true),
    relayFactor: bytes[fields + FIELD_OFFSETS.relayFactor],
    address: bytes.slice(address, source),
    source: bytes.slice(source, filters),
    filters: bytes.slice(filters, filtersEnd),
    name: eventName.slice(),
    payload: payload.slice(),
  }
}

/** Marks the record at the reader's position as skipped, in place. */
export function skipRecord(reader: EventReader): void {
  reader.bytes[reader.at + 4] = EVENT.skipped
}
