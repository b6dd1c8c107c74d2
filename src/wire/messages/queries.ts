/**
 * Queries, responses and relays. Cursors are reused and hold only offsets into `bytes`. The
 * writers' output is byte-identical to that of Serf 0.9.4.
 */

import { EMPTY } from '../../util/bytes.ts'
import { NS_PER_MS } from '../../util/time.ts'
import { SERF } from '../message-types.ts'
import { type Reader, readMessage, U8, U16, U32 } from '../msgpack/reader.ts'
import type { Writer } from '../msgpack/writer.ts'
import { DESTINATION, indexesOf, keysOf, recordReader, SERF_MESSAGES } from './fields.ts'

/** Flags of a query. A response has only the first one, if it is an ack. */
export const QUERY_FLAG = { ack: 1, noBroadcast: 2 } as const

export class QueryCursor {
  bytes: Uint8Array = EMPTY
  lamportTime = 0
  id = 0
  flags = 0
  port = 0
  relayFactor = 0
  /** Milliseconds. */
  timeout = 0
  addressStart = 0
  addressEnd = 0
  sourceStart = 0
  sourceEnd = 0
  nameStart = 0
  nameEnd = 0
  payloadStart = 0
  payloadEnd = 0
  /** The list of filters, each a byte string; empty if there are none. */
  filtersStart = 0
  filtersEnd = 0
}

const QUERY = recordReader(SERF_MESSAGES.query)
const QUERY_FIELD = indexesOf(SERF_MESSAGES.query)

/** Reads the body of a query; false if it is malformed. */
export function readQuery(cursor: QueryCursor, bytes: Uint8Array, start: number, end: number): boolean {
  cursor.bytes = bytes
  cursor.lamportTime = cursor.id = cursor.flags = cursor.port = cursor.relayFactor = cursor.timeout = 0
  cursor.addressStart = cursor.addressEnd = cursor.sourceStart = cursor.sourceEnd = start
  cursor.nameStart = cursor.nameEnd = cursor.payloadStart = cursor.payloadEnd = start
  cursor.filtersStart = cursor.filtersEnd = start
  return readMessage(cursor, bytes, start, end, queryFields)
}

function queryFields(cursor: QueryCursor, reader: Reader): void {
  QUERY.begin(reader)
  for (let field = QUERY.next(reader); field >= 0; field = QUERY.next(reader))
    queryField(cursor, field, reader)
}

function queryField(cursor: QueryCursor, field: number, reader: Reader): void {
  switch (field) {
    case QUERY_FIELD.Addr:
      reader.rawInPlace()
      cursor.addressStart = reader.rawStart
      cursor.addressEnd = reader.rawEnd
      return
    case QUERY_FIELD.Filters:
      cursor.filtersStart = reader.at
      // Only the list is checked here. Its patterns are compiled in dispatch, which can afford the
      // time.
      reader.array()
      reader.at = cursor.filtersStart
      reader.skip()
      cursor.filtersEnd = reader.at
      return
    case QUERY_FIELD.Name:
      reader.rawInPlace()
      cursor.nameStart = reader.rawStart
      cursor.nameEnd = reader.rawEnd
      return
    case QUERY_FIELD.Payload:
      reader.rawInPlace()
      cursor.payloadStart = reader.rawStart
      cursor.payloadEnd = reader.rawEnd
      return
    case QUERY_FIELD.SourceNode:
      reader.rawInPlace()
      cursor.sourceStart = reader.rawStart
      cursor.sourceEnd = reader.rawEnd
      return
    default:
      queryNumber(cursor, field, reader)
  }
}

function queryNumber(cursor: QueryCursor, field: number, reader: Reader): void {
  if (field === QUERY_FIELD.Flags) cursor.flags = reader.uint(U32)
  else if (field === QUERY_FIELD.ID) cursor.id = reader.uint(U32)
  else if (field === QUERY_FIELD.LTime) cursor.lamportTime = reader.lamport()
  else if (field === QUERY_FIELD.Port) cursor.port = reader.uint(U16)
  else if (field === QUERY_FIELD.RelayFactor) cursor.relayFactor = reader.uint(U8)
  else cursor.timeout = Number(reader.int64()) / NS_PER_MS
}

/** A response to a query, or an ack. */
export class ResponseCursor {
  bytes: Uint8Array = EMPTY
  lamportTime = 0
  id = 0
  flags = 0
  fromStart = 0
  fromEnd = 0
  payloadStart = 0
  payloadEnd = 0
}

const RESPONSE = recordReader(SERF_MESSAGES.queryResponse)
const RESPONSE_FIELD = indexesOf(SERF_MESSAGES.queryResponse)

/** Reads the body of a query response; false if it is malformed. */
export function readResponse(cursor: ResponseCursor, bytes: Uint8Array, start: number, end: number): boolean {
  cursor.bytes = bytes
  cursor.lamportTime = cursor.id = cursor.flags = 0
  cursor.fromStart = cursor.fromEnd = cursor.payloadStart = cursor.payloadEnd = start
  return readMessage(cursor, bytes, start, end, responseFields)
}

function responseFields(cursor: ResponseCursor, reader: Reader): void {
  RESPONSE.begin(reader)
  for (let field = RESPONSE.next(reader); field >= 0; field = RESPONSE.next(reader))
    responseField(cursor, field, reader)
}

function responseField(cursor: ResponseCursor, field: number, reader: Reader): void {
  if (field === RESPONSE_FIELD.Flags) cursor.flags = reader.uint(U32)
  else if (field === RESPONSE_FIELD.ID) cursor.id = reader.uint(U32)
  else if (field === RESPONSE_FIELD.LTime) cursor.lamportTime = reader.lamport()
  else {
    reader.rawInPlace()
    if (field === RESPONSE_FIELD.From) {
      cursor.fromStart = reader.rawStart
      cursor.fromEnd = reader.rawEnd
    } else {
      cursor.payloadStart = reader.rawStart
      cursor.payloadEnd = reader.rawEnd
    }
  }
}

/** A relay: where the message behind its header goes. */
export class RelayCursor {
  bytes: Uint8Array = EMPTY
  port = 0
  addressStart = 0
  addressEnd = 0
  nameStart = 0
  nameEnd = 0
  /** Where the relayed message begins. It ends with the packet. */
  innerStart = 0
}

const RELAY = recordReader(SERF_MESSAGES.relay)
const RELAY_FIELD = indexesOf(SERF_MESSAGES.relay)
const DESTINATION_READER = recordReader(DESTINATION)
const DESTINATION_FIELD = indexesOf(DESTINATION)

/** Reads the header of a relay; false if it is malformed. */
export function readRelay(cursor: RelayCursor, bytes: Uint8Array, start: number, end: number): boolean {
  cursor.bytes = bytes
  cursor.port = 0
  cursor.addressStart = cursor.addressEnd = cursor.nameStart = cursor.nameEnd = start
  return readMessage(cursor, bytes, start, end, relayFields)
}

function relayFields(cursor: RelayCursor, reader: Reader): void {
  RELAY.begin(reader)
  for (let field = RELAY.next(reader); field >= 0; field = RELAY.next(reader)) {
    if (field === RELAY_FIELD.DestAddr) destinationFields(cursor, reader)
    else {
      reader.rawInPlace()
      cursor.nameStart = reader.rawStart
      cursor.nameEnd = reader.rawEnd
    }
  }
  cursor.innerStart = reader.at
}

function destinationFields(cursor: RelayCursor, reader: Reader): void {
  const fields = DESTINATION_READER
  fields.begin(reader)
  for (let field = fields.next(reader); field >= 0; field = fields.next(reader)) {
    if (field === DESTINATION_FIELD.Port) cursor.port = reader.uint(U16)
    else {
      reader.rawInPlace()
      if (field !== DESTINATION_FIELD.IP) continue
      cursor.addressStart = reader.rawStart
      cursor.addressEnd = reader.rawEnd
    }
  }
}

const QUERY_KEYS = keysOf(SERF_MESSAGES.query)
const { Addr, Filters, Flags, ID, LTime, Name, Payload, Port, RelayFactor, SourceNode, Timeout } = QUERY_KEYS
const { From } = keysOf(SERF_MESSAGES.queryResponse)
const { DestAddr, DestName } = keysOf(SERF_MESSAGES.relay)
const { IP, Zone } = keysOf(DESTINATION)

export interface QueryFields {
  lamportTime: number
  id: number
  /** 4 or 16 bytes. */
  address: Uint8Array
  port: number
  source: Uint8Array
  /** Encoded filters; null is written as nil. */
  filters: readonly Uint8Array[] | null
  flags: number
  relayFactor: number
  /** Milliseconds. */
  timeout: number
  name: Uint8Array
  /** Null is written as nil. */
  payload: Uint8Array | null
}

/** Writes a query with Serf's type byte. */
export function writeQuery(writer: Writer, query: QueryFields): void {
  writer.byte(SERF.query)
  writer.map(11)
  writer.key(Addr)
  writer.raw(query.address)
  writer.key(Filters)
  if (query.filters === null) writer.nil()
  else {
    writer.array(query.filters.length)
    for (const filter of query.filters) writer.raw(filter)
  }
  writer.key(Flags)
  writer.uint(query.flags)
  writer.key(ID)
  writer.uint(query.id)
  writer.key(LTime)
  writer.uint(query.lamportTime)
  writer.key(Name)
  writer.raw(query.name)
  writer.key(Payload)
  writer.raw(query.payload)
  writer.key(Port)
  writer.uint(query.port)
  writer.key(RelayFactor)
  writer.uint(query.relayFactor)
  writer.key(SourceNode)
  writer.raw(query.source)
  writer.key(Timeout)
  writer.uint(Math.round(query.timeout * NS_PER_MS))
}

export interface ResponseFields {
  lamportTime: number
  id: number
  flags: number
  from: Uint8Array
  /** Null is written as nil, as in acks. */
  payload: Uint8Array | null
}

/** Writes a query response with Serf's type byte. */
export function writeResponse(writer: Writer, answer: ResponseFields): void {
  writer.byte(SERF.queryResponse)
  writer.map(5)
  writer.key(Flags)
  writer.uint(answer.flags)
  writer.key(From)
  writer.raw(answer.from)
  writer.key(ID)
  writer.uint(answer.id)
  writer.key(LTime)
  writer.uint(answer.lamportTime)
  writer.key(Payload)
  writer.raw(answer.payload)
}

/** Writes a relay with Serf's type byte. `inner` is a whole Serf message. */
export function writeRelay(
  writer: Writer,
  relay: { address: Uint8Array; port: number; name: Uint8Array; inner: Uint8Array },
): void {
  writer.byte(SERF.relay)
  writer.map(2)
  writer.key(DestAddr)
  writer.map(3)
  writer.key(IP)
  writer.raw(relay.address)
  writer.key(Port)
  writer.uint(relay.port)
  writer.key(Zone)
  writer.raw(EMPTY)
  writer.key(DestName)
  writer.raw(relay.name)
  writer.append(relay.inner)
}
