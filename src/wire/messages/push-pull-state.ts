/**
 * Serf's part of a push/pull: Lamport times, the status times of all members, members that left,
 * and recent user events. It can be megabytes long, so it is read in place: `indexPushPullState`
 * locates its parts, which are then merged in a different order.
 */
import { SERF } from '../message-types.ts'
import { type Reader, readMessage } from '../msgpack/reader.ts'
import type { Writer } from '../msgpack/writer.ts'
import { readSequences, type SequenceSummary, writeSequences } from './event-repair.ts'
import { indexesOf, keysOf, recordReader, SERF_MESSAGES, SLOT, SLOT_EVENT } from './fields.ts'
import { type Origin, type UserEventCursor, writeOrigin } from './user-events.ts'

/**
 * Offsets of the first items of each list, -1 if it is missing. Times from 2^53 on are `Infinity`.
 */
export interface StateIndex {
  lamportTime: number
  eventTime: number
  queryTime: number
  leftAt: number
  leftCount: number
  statusAt: number
  statusCount: number
  eventsAt: number
  eventsCount: number
  /** Only from Folkmoot members: their name, and the sequences of all senders. */
  from: Uint8Array
  sequences: SequenceSummary[]
}

const STATE = recordReader(SERF_MESSAGES.pushPull)
const STATE_FIELD = indexesOf(SERF_MESSAGES.pushPull)

/**
 * Finds the parts of a state whose body begins at `start`, reading little more than lengths;
 * undefined if it is malformed.
 */
export function indexPushPullState(bytes: Uint8Array, start: number, end: number): StateIndex | undefined {
  const index: StateIndex = {
    lamportTime: 0,
    eventTime: 0,
    queryTime: 0,
    leftAt: -1,
    leftCount: 0,
    statusAt: -1,
    statusCount: 0,
    eventsAt: -1,
    eventsCount: 0,
    from: new Uint8Array(0),
    sequences: [],
  }
  return readMessage(index, bytes, start, end, stateFields) ? index : undefined
}

function stateFields(index: StateIndex, reader: Reader): void {
  STATE.begin(reader)
  for (let field = STATE.next(reader); field >= 0; field = STATE.next(reader))
    stateField(index, field, reader)
}

function stateField(index: StateIndex, field: number, reader: Reader): void {
  if (field === STATE_FIELD.EventLTime) index.eventTime = reader.lamportOrEndless()
  else if (field === STATE_FIELD.LTime) index.lamportTime = reader.lamportOrEndless()
  else if (field === STATE_FIELD.QueryLTime) index.queryTime = reader.lamportOrEndless()
  else if (field === STATE_FIELD.Streams) index.sequences = readSequences(reader)
  else if (field === STATE_FIELD.Writer) index.from = reader.rawView()
  else if (field === STATE_FIELD.Events) {
    index.eventsCount = reader.array()
    index.eventsAt = reader.at
    skipMany(reader, index.eventsCount)
  } else if (field === STATE_FIELD.LeftMembers) {
    index.leftCount = reader.array()
    index.leftAt = reader.at
    skipMany(reader, index.leftCount)
  } else {
    index.statusCount = Math.max(0, reader.map())
    index.statusAt = reader.at
    skipMany(reader, 2 * index.statusCount)
  }
}

function skipMany(reader: Reader, count: number): void {
  for (let i = 0; i < count; i++) reader.skip()
}

const SLOT_READER = recordReader(SLOT)
const SLOT_FIELD = indexesOf(SLOT)
const EVENT_READER = recordReader(SLOT_EVENT)
const EVENT_FIELD = indexesOf(SLOT_EVENT)

/**
 * A user event as offsets into the reader's bytes. It has no sequence number if it came from or
 * through a Serf agent.
 */
export type SlotEvent = Omit<UserEventCursor, 'coalesce' | 'hasWaited' | 'delivery'>

/** Reads the user events of one Lamport time. Throws Malformed. */
export function eachSlotEvent(reader: Reader, visit: (event: SlotEvent) => void): void {
  let lamportTime = 0
  let eventsAt = -1
  let count = 0
  SLOT_READER.begin(reader)
  for (let field = SLOT_READER.next(reader); field >= 0; field = SLOT_READER.next(reader)) {
    if (field === SLOT_FIELD.LTime) lamportTime = reader.lamportOrEndless()
    else {
      count = reader.array()
      eventsAt = reader.at
      skipMany(reader, count)
    }
  }
  const behind = reader.at
  if (count > 0) reader.at = eventsAt
  for (let i = 0; i < count; i++) visit(slotEvent(reader, lamportTime))
  reader.at = behind
}

function slotEvent(reader: Reader, lamportTime: number): SlotEvent {
  // A missing field is empty and points here, because callers copy everything from the name to the
  // end of the payload.
  const { at, bytes } = reader
  const event: SlotEvent = {
    ...{ bytes, lamportTime, nameStart: at, nameEnd: at, payloadStart: at, payloadEnd: at, payloadNil: true },
    ...{ sourceStart: at, sourceEnd: at, processNumber: 0, seq: 0 },
  }
  EVENT_READER.begin(reader)
  for (let field = EVENT_READER.next(reader); field >= 0; field = EVENT_READER.next(reader)) {
    if (field === EVENT_FIELD.T) event.processNumber = reader.uint(0xffff_ffff)
    else if (field === EVENT_FIELD.U) event.seq = reader.lamport()
    else slotText(event, field, reader)
  }
  return event
}

function slotText(event: SlotEvent, field: number, reader: Reader): void {
  reader.rawInPlace()
  const { rawStart, rawEnd } = reader
  if (field === EVENT_FIELD.Name) {
    event.nameStart = rawStart
    event.nameEnd = rawEnd
  } else if (field === EVENT_FIELD.Payload) {
    event.payloadStart = rawStart
    event.payloadEnd = rawEnd
    event.payloadNil = reader.rawNil
  } else {
    event.sourceStart = rawStart
    event.sourceEnd = rawEnd
  }
}

export interface EventSlot {
  lamportTime: number
  events: readonly { name: Uint8Array; payload: Uint8Array | null; origin?: Origin | undefined }[]
}

export interface PushPullState {
  lamportTime: number
  eventTime: number
  queryTime: number
  /** Names of members that left. */
  left: readonly Uint8Array[]
  /** Names and status times of all known members. A name may be a range of a larger buffer. */
  statuses: {
    count: number
    each(visit: (name: Uint8Array, lamportTime: number, start?: number, end?: number) => void): void
  }
  /** Serf's event buffer; undefined for an empty slot. */
  slots: readonly (EventSlot | undefined)[]
  /** The name of this member, and the sequences of all senders. */
  senders?: { from: Uint8Array; sequences: readonly SequenceSummary[] }
}

const { EventLTime, Events, LTime, LeftMembers, QueryLTime, StatusLTimes } = keysOf(SERF_MESSAGES.pushPull)
const { Streams, Writer: WriterName } = keysOf(SERF_MESSAGES.pushPull)
const { Name, Payload } = keysOf(SLOT_EVENT)

/** Writes Serf's part of a push/pull with its type byte. */
export function writePushPullState(writer: Writer, state: PushPullState): void {
  writer.byte(SERF.pushPull)
  writer.map(state.senders === undefined ? 6 : 8)
  writer.key(EventLTime)
  writer.uint(state.eventTime)
  writer.key(Events)
  writer.array(state.slots.length)
  for (const slot of state.slots) writeSlot(writer, slot)
  writer.key(LTime)
  writer.uint(state.lamportTime)
  writer.key(LeftMembers)
  writer.array(state.left.length)
  for (const name of state.left) writer.raw(name)
  writer.key(QueryLTime)
  writer.uint(state.queryTime)
  writer.key(StatusLTimes)
  writer.map(state.statuses.count)
  state.statuses.each((name, lamportTime, start, end) => {
    writer.raw(name, start, end)
    writer.uint(lamportTime)
  })
  if (state.senders === undefined) return
  writer.key(Streams)
  writeSequences(writer, state.senders.sequences)
  writer.key(WriterName)
  writer.raw(state.senders.from)
}

function writeSlot(writer: Writer, slot: EventSlot | undefined): void {
  if (slot === undefined) {
    writer.nil()
    return
  }
  writer.map(2)
  writer.key(Events)
  writer.array(slot.events.length)
  for (const { name, payload, origin } of slot.events) {
    writer.map(origin === undefined ? 2 : 5)
    writer.key(Name)
    writer.raw(name)
    writer.key(Payload)
    writer.raw(payload)
    if (origin !== undefined) writeOrigin(writer, origin)
  }
  writer.key(LTime)
  writer.uint(slot.lamportTime)
}
