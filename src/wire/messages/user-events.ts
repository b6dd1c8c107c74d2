/**
 * Serf's messages for user events, and its join and leave intents. Cursors are reused and hold only
 * offsets into `bytes`.
 */

import { EMPTY } from '../../util/bytes.ts'
import { type Delivery, SERF } from '../message-types.ts'
import { type Reader, readMessage, U16, U32 } from '../msgpack/reader.ts'
import { Writer } from '../msgpack/writer.ts'
import { indexesOf, keysOf, recordReader, SERF_MESSAGES } from './fields.ts'
import { type ProcessStamp, skipStamp, stampAt, writeStamp } from './process-stamp.ts'

const MAX_ADDRESS_BYTES = 16

/** The sender of a join intent. Its address tells it from a rival for its name. */
export interface JoiningProcess {
  stamp: ProcessStamp
  address: Uint8Array
  port: number
}

/** A join or leave intent. */
export class IntentCursor {
  bytes: Uint8Array = EMPTY
  lamportTime = 0
  nodeStart = 0
  nodeEnd = 0
  /** Whether the member is removed immediately. Only in leave intents. */
  prune = false
  /** Only in join intents that have a process stamp. */
  sender: JoiningProcess | undefined

  reset(bytes: Uint8Array, start: number): void {
    this.bytes = bytes
    this.lamportTime = 0
    this.nodeStart = this.nodeEnd = start
    this.prune = false
    this.sender = undefined
  }
}

const INTENT = recordReader(SERF_MESSAGES.leave)
const INTENT_FIELD = indexesOf(SERF_MESSAGES.leave)

/** Reads the body of a leave intent, or Serf's fields of a join intent; false if it is malformed. */
export function readIntent(intent: IntentCursor, bytes: Uint8Array, start: number, end: number): boolean {
  intent.reset(bytes, start)
  return readMessage(intent, bytes, start, end, intentFields)
}

function intentFields(intent: IntentCursor, reader: Reader): void {
  INTENT.begin(reader)
  for (let field = INTENT.next(reader); field >= 0; field = INTENT.next(reader)) {
    if (field === INTENT_FIELD.LTime) intent.lamportTime = reader.lamport()
    else if (field === INTENT_FIELD.Prune) intent.prune = reader.bool()
    else nodeField(intent, reader)
  }
}

function nodeField(intent: IntentCursor, reader: Reader): void {
  reader.raw()
  intent.bytes = reader.rawBytes
  intent.nodeStart = reader.rawStart
  intent.nodeEnd = reader.rawEnd
}

const JOIN = recordReader(SERF_MESSAGES.join)
const JOIN_FIELD = indexesOf(SERF_MESSAGES.join)

/** Reads the body of a join intent with its sender; false if it is malformed. */
export function readJoin(intent: IntentCursor, bytes: Uint8Array, start: number, end: number): boolean {
  intent.reset(bytes, start)
  return readMessage(intent, bytes, start, end, joinFields)
}

function joinFields(intent: IntentCursor, reader: Reader): void {
  let [at, port, address] = [0, 0, EMPTY]
  JOIN.begin(reader)
  for (let field = JOIN.next(reader); field >= 0; field = JOIN.next(reader)) {
    if (field === JOIN_FIELD.LTime) intent.lamportTime = reader.lamport()
    else if (field === JOIN_FIELD.Node) nodeField(intent, reader)
    else if (field === JOIN_FIELD.P) at = skipStamp(reader)
    else if (field === JOIN_FIELD.Port) port = reader.uint(U16)
    else address = addressField(reader)
  }
  const stamp = stampAt(reader.bytes, at)
  intent.sender = stamp && { stamp, address, port }
}

/** A copy, since the intent may wait for its alive message. Empty if it is too long for an address. */
function addressField(reader: Reader) {
  const address = reader.rawView()
  return address.length > MAX_ADDRESS_BYTES ? EMPTY : Uint8Array.from(address)
}

export class UserEventCursor {
  bytes: Uint8Array = EMPTY
  lamportTime = 0
  coalesce = false
  nameStart = 0
  nameEnd = 0
  payloadStart = 0
  payloadEnd = 0
  /** Whether the payload was nil or missing, and not merely empty. */
  payloadNil = true
  /** The name of the sender. */
  sourceStart = 0
  sourceEnd = 0
  /** The random number that identifies the sender's process. */
  processNumber = 0
  /** The sequence number; 0 for events from Serf agents, which have none of these fields. */
  seq = 0
  /** Whether the event has waited for its sender to find a peer. */
  hasWaited = false
  /** Set by the receiver. */
  delivery: Delivery = 'gossip'
}

const EVENT = recordReader(SERF_MESSAGES.userEvent)
const EVENT_FIELD = indexesOf(SERF_MESSAGES.userEvent)

/** Reads the body of a user event; false if it is malformed. */
export function readUserEvent(
  cursor: UserEventCursor,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  cursor.bytes = bytes
  cursor.delivery = 'gossip'
  cursor.lamportTime = 0
  cursor.coalesce = cursor.hasWaited = false
  cursor.nameStart = cursor.nameEnd = start
  cursor.payloadStart = cursor.payloadEnd = start
  cursor.payloadNil = true
  cursor.sourceStart = cursor.sourceEnd = start
  cursor.processNumber = cursor.seq = 0
  return readMessage(cursor, bytes, start, end, eventFields)
}

function eventFields(cursor: UserEventCursor, reader: Reader): void {
  EVENT.begin(reader)
  for (let field = EVENT.next(reader); field >= 0; field = EVENT.next(reader)) {
    if (field === EVENT_FIELD.CC) cursor.coalesce = reader.bool()
    else if (field === EVENT_FIELD.LTime) cursor.lamportTime = reader.lamport()
    else if (field === EVENT_FIELD.T) cursor.processNumber = reader.uint(U32)
    else if (field === EVENT_FIELD.U) cursor.seq = reader.lamport()
    else if (field === EVENT_FIELD.W) cursor.hasWaited = reader.bool()
    else eventText(cursor, field, reader)
  }
}

function eventText(cursor: UserEventCursor, field: number, reader: Reader): void {
  reader.rawInPlace()
  if (field === EVENT_FIELD.Name) {
    cursor.nameStart = reader.rawStart
    cursor.nameEnd = reader.rawEnd
  } else if (field === EVENT_FIELD.S) {
    cursor.sourceStart = reader.rawStart
    cursor.sourceEnd = reader.rawEnd
  } else {
    cursor.payloadStart = reader.rawStart
    cursor.payloadEnd = reader.rawEnd
    cursor.payloadNil = reader.rawNil
  }
}

/**
 * Where Serf and Folkmoot write the Lamport time: after `CC` and the key, whose first three bytes
 * are compared.
 */
const TIME_OFFSET = 11
const TIME_KEY = [0xa5, 'L'.charCodeAt(0), 'T'.charCodeAt(0)]
const TIME = { lamportTime: 0 }
const OTHER_FORM = new UserEventCursor()

/**
 * Lamport time of a user event, for sorting; 0 if it cannot be read. The rest of the
 * event is not checked.
 */
export function lamportTimeOfEvent(bytes: Uint8Array, start: number, end: number): number {
  const at = start + TIME_OFFSET
  if (bytes[at - 6] === TIME_KEY[0] && bytes[at - 5] === TIME_KEY[1] && bytes[at - 4] === TIME_KEY[2])
    return readMessage(TIME, bytes, at, end, timeField) ? TIME.lamportTime : 0
  const time = readUserEvent(OTHER_FORM, bytes, start, end) ? OTHER_FORM.lamportTime : 0
  OTHER_FORM.bytes = EMPTY
  return time
}

function timeField(time: { lamportTime: number }, reader: Reader): void {
  time.lamportTime = reader.lamport()
}

const { LTime, Node, Prune } = keysOf(SERF_MESSAGES.leave)
const { Addr, P, Port } = keysOf(SERF_MESSAGES.join)
const { CC, Name, Payload, S, T, U, W } = keysOf(SERF_MESSAGES.userEvent)

/** Writes a leave intent with Serf's type byte. */
export function writeLeave(
  writer: Writer,
  leave: { lamportTime: number; name: Uint8Array; prune: boolean },
): void {
  writer.byte(SERF.leave)
  writer.map(3)
  writeIntent(writer, leave)
  writer.key(Prune)
  writer.bool(leave.prune)
}

/** Writes a join intent with Serf's type byte. */
export function writeJoin(
  writer: Writer,
  join: { lamportTime: number; name: Uint8Array },
  sender?: JoiningProcess,
): void {
  writer.byte(SERF.join)
  writer.map(sender === undefined ? 2 : 5)
  writeIntent(writer, join)
  if (sender === undefined) return
  writer.key(Addr)
  writer.raw(sender.address)
  writer.key(Port)
  writer.uint(sender.port)
  writer.key(P)
  writeStamp(writer, sender.stamp)
}

function writeIntent(writer: Writer, intent: { lamportTime: number; name: Uint8Array }): void {
  writer.key(LTime)
  writer.uint(intent.lamportTime)
  writer.key(Node)
  writer.raw(intent.name)
}

/** Where a user event comes from. */
export interface Origin {
  /** Name of the sender, in UTF-8. */
  source: Uint8Array
  /** The random number that identifies the sender's process. */
  processNumber: number
  /** The sequence number, from 1. */
  seq: number
}

/** Writes a user event with Serf's type byte. A null payload is written as nil. */
export function writeUserEvent(
  writer: Writer,
  event: { lamportTime: number; name: Uint8Array; payload: Uint8Array | null; coalesce: boolean },
  origin?: Origin,
): void {
  writer.byte(SERF.userEvent)
  writer.map(origin === undefined ? 4 : 7)
  writer.key(CC)
  writer.bool(event.coalesce)
  writer.key(LTime)
  writer.uint(event.lamportTime)
  writer.key(Name)
  writer.raw(event.name)
  writer.key(Payload)
  writer.raw(event.payload)
  if (origin !== undefined) writeOrigin(writer, origin)
}

/** A copy of an event from `writeUserEvent` with `W` set. Both have memberlist's type byte. */
export function withWaitedFlag(message: Uint8Array): Uint8Array {
  const writer = new Writer()
  writer.append(message, 0, 2)
  writer.map(8)
  writer.append(message, 3)
  writer.key(W)
  writer.bool(true)
  return writer.copy()
}

/** Writes the three fields of an origin. */
export function writeOrigin(writer: Writer, { source, processNumber, seq }: Origin): void {
  writer.key(S)
  writer.raw(source)
  writer.key(T)
  writer.uint(processNumber)
  writer.key(U)
  writer.uint(seq)
}
