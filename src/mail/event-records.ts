/**
 * Packed records of member events, user events and queries. Gossip writes them; dispatch and the
 * facade read them. They reach the main thread as bytes and are decoded on demand, because cloning
 * objects takes almost twice the CPU time.
 *
 *     any record  length u32 of the whole record | kind u8 | ...
 *     member      status u8, port u16, row u32, instance u32, incarnation u32, statusTime f64,
 *                 versions 6 x u8, address length u8, flags u8, name length u16,
 *                 meta length u16, address, name, meta, and with flag 2 the previous values:
 *                 incarnation u32, port u16, address length u8, (pad u8), address, meta
 *     user event  source u8, name length u16, payload length u32, lamportTime f64,
 *                 process number u32, seq f64, name, sender name, payload
 *     query       like a user event, with more fields before the payload: see `query-records.ts`
 *
 * A member record holds the whole member after the event, not a diff, so a reader that misses one
 * record is up to date with the next. Flag 1 means that the next record belongs to the same event,
 * since an event can have many members. Flag 4 means that the process of a failed member has exited.
 */

import type { ByteBuffer } from '../util/byte-buffer.ts'
import { copy } from '../util/bytes.ts'

/** The kinds of records. */
export const EVENT = {
  memberJoin: 0,
  memberLeave: 1,
  memberFailed: 2,
  memberUpdate: 3,
  memberReap: 4,
  userEvent: 5,
  query: 6,
  /** A member change that updates the mirror without emitting an event. */
  memberState: 7,
  /** A query that dispatch filtered out because it is not for the application. */
  skipped: 8,
  /** A member that the application saw before a crash. Only the mirror receives it. */
  memberRestored: 9,
} as const

/** Record kinds by public event name. */
export const MEMBER_EVENTS = {
  'member-join': EVENT.memberJoin,
  'member-leave': EVENT.memberLeave,
  'member-failed': EVENT.memberFailed,
  'member-update': EVENT.memberUpdate,
  'member-reap': EVENT.memberReap,
} as const

export type MemberEventType = keyof typeof MEMBER_EVENTS

export function isMemberEventType(type: string): type is MemberEventType {
  return Object.hasOwn(MEMBER_EVENTS, type)
}

export const MEMBER_EVENT_TYPES: Readonly<Record<number, MemberEventType>> = {
  [EVENT.memberJoin]: 'member-join',
  [EVENT.memberLeave]: 'member-leave',
  [EVENT.memberFailed]: 'member-failed',
  [EVENT.memberUpdate]: 'member-update',
  [EVENT.memberReap]: 'member-reap',
}

export type MemberEventKind =
  | typeof EVENT.memberJoin
  | typeof EVENT.memberLeave
  | typeof EVENT.memberFailed
  | typeof EVENT.memberUpdate
  | typeof EVENT.memberReap
  | typeof EVENT.memberState
  | typeof EVENT.memberRestored

/** `MemberStatus` of Serf. */
export const STATUS = { none: 0, alive: 1, leaving: 2, left: 3, failed: 4 } as const

/** Bytes of a member record before the address. */
export const MEMBER_HEADER_BYTES = 44
const BEFORE_HEADER_BYTES = 8
const IS_CONTINUED = 1
const HAS_BEFORE = 2
const HAS_EXITED = 4
/** Bytes of a user event or query before its name. */
export const EVENT_HEADER_BYTES = 32
const LOST_BYTES = 8

const KIND_OFFSET = 4

const MEMBER_OFFSETS = {
  status: 5,
  port: 6,
  row: 8,
  instance: 12,
  incarnation: 16,
  statusTime: 20,
  versions: 28,
  addressLength: 34,
  flags: 35,
  nameLength: 36,
  metaLength: 38,
  address: MEMBER_HEADER_BYTES,
} as const

/** A member as stored by gossip. The writer copies the byte fields. */
export interface MemberFields {
  status: number
  row: number
  /** Incremented each time the row is reused for another member. */
  instance: number
  incarnation: number
  /** Lamport time of the last intent about the member. */
  statusTime: number
  /** Of a failed member: whether there is evidence of an exit. Otherwise it may only be paused or cut off. */
  hasExited?: boolean
  port: number
  versions: Uint8Array
  address: Uint8Array
  name: Uint8Array
  meta: Uint8Array
}

/** The fields that an update has replaced. */
export interface PreviousFields {
  incarnation: number
  port: number
  address: Uint8Array
  meta: Uint8Array
}

export function writeMemberRecord(
  byteBuffer: ByteBuffer,
  kind: MemberEventKind,
  member: MemberFields,
  before?: PreviousFields,
): void {
  const { address, name, meta } = member
  const lengths = { address: address.length, name: name.length, meta: meta.length }
  const at = writeMemberNumbers(byteBuffer, kind, member, lengths, before)
  const { bytes } = byteBuffer
  const nameAt = at + MEMBER_OFFSETS.address + address.length
  copy(bytes, at + MEMBER_OFFSETS.address, address, 0, address.length)
  copy(bytes, nameAt, name, 0, name.length)
  copy(bytes, nameAt + name.length, meta, 0, meta.length)
}

/** The numeric fields of a member. */
export type MemberNumbers = Omit<MemberFields, 'address' | 'name' | 'meta'>

/**
 * Writes a record without address, name and meta. The caller copies those to `MEMBER_HEADER_BYTES`
 * after the returned offset.
 */
export function writeMemberNumbers(
  byteBuffer: ByteBuffer,
  kind: MemberEventKind,
  member: MemberNumbers,
  lengths: { address: number; name: number; meta: number },
  before?: PreviousFields,
): number {
  const { versions } = member
  const behind = MEMBER_HEADER_BYTES + lengths.address + lengths.name + lengths.meta
  const length =
    before === undefined ? behind : behind + BEFORE_HEADER_BYTES + before.address.length + before.meta.length
  const at = byteBuffer.reserve(length)
  const { view, bytes } = byteBuffer
  view.setUint32(at, length, true)
  bytes[at + KIND_OFFSET] = kind
  bytes[at + MEMBER_OFFSETS.status] = member.status
  view.setUint16(at + MEMBER_OFFSETS.port, member.port, true)
  view.setUint32(at + MEMBER_OFFSETS.row, member.row, true)
  view.setUint32(at + MEMBER_OFFSETS.instance, member.instance, true)
  view.setUint32(at + MEMBER_OFFSETS.incarnation, member.incarnation, true)
  view.setFloat64(at + MEMBER_OFFSETS.statusTime, member.statusTime, true)
  for (let i = 0; i < 6; i++) bytes[at + MEMBER_OFFSETS.versions + i] = versions[i]
  bytes[at + MEMBER_OFFSETS.addressLength] = lengths.address
  view.setUint16(at + MEMBER_OFFSETS.nameLength, lengths.name, true)
  view.setUint16(at + MEMBER_OFFSETS.metaLength, lengths.meta, true)
  if (member.hasExited) bytes[at + MEMBER_OFFSETS.flags] |= HAS_EXITED
  if (before !== undefined) {
    bytes[at + MEMBER_OFFSETS.flags] |= HAS_BEFORE
    writeBefore(byteBuffer, at + behind, before)
  }
  return at
}

function writeBefore(
  { view, bytes }: ByteBuffer,
  at: number,
  { incarnation, port, address, meta }: PreviousFields,
): void {
  view.setUint32(at, incarnation, true)
  view.setUint16(at + 4, port, true)
  bytes[at + 6] = address.length
  copy(bytes, at + BEFORE_HEADER_BYTES, address, 0, address.length)
  copy(bytes, at + BEFORE_HEADER_BYTES + address.length, meta, 0, meta.length)
}

/** A copy of a member record, with another row. */
export function withRow(record: Uint8Array, row: number): Uint8Array {
  const copied = record.slice()
  new DataView(copied.buffer).setUint32(MEMBER_OFFSETS.row, row, true)
  return copied
}

/** A copy of a member record for another event. `status` replaces that of the member. */
export function withEvent(record: Uint8Array, event: number, status?: number): Uint8Array {
  const copied = record.slice()
  copied[KIND_OFFSET] = event
  if (status !== undefined) copied[MEMBER_OFFSETS.status] = status
  return copied
}

/** Marks that the next record is another member of the same event. */
export function continueEvent(record: Uint8Array): void {
  record[MEMBER_OFFSETS.flags] |= IS_CONTINUED
}

/**
 * The origin of a user event. `single` and `coalesce` come from a message, which states whether it
 * may be coalesced. `replayed` comes from a push/pull, which does not.
 */
export type EventSource = 'single' | 'coalesce' | 'replayed'
/** `lost` marks a gap instead of an event. Its payload is the number of missing events. */
const EVENT_SOURCES: Readonly<Record<EventSource | 'lost', number>> = {
  ...{ single: 0, coalesce: 1, replayed: 2 },
  lost: 3,
}

/** A user event in the bytes of a message. */
export interface UserEventFields {
  bytes: Uint8Array
  nameStart: number
  nameEnd: number
  payloadStart: number
  payloadEnd: number
  /** The sender's name, process number and sequence number; 0 for events from Serf agents. */
  sourceStart: number
  sourceEnd: number
  processNumber: number
  seq: number
}

/** A user event: offsets into bytes that belong to the buffer. */
export interface SeenEvent extends UserEventFields {
  /**
   * Whether the payload was nil on the wire. It equals an empty one, but is encoded differently.
   */
  payloadNil: boolean
}

export function writeUserEvent(
  byteBuffer: ByteBuffer,
  lamportTime: number,
  source: EventSource,
  event: UserEventFields,
): void {
  const { nameStart, payloadStart, sourceStart } = event
  const nameLength = event.nameEnd - nameStart
  const payloadLength = event.payloadEnd - payloadStart
  const senderLength = event.sourceEnd - sourceStart
  const length = EVENT_HEADER_BYTES + nameLength + senderLength + payloadLength
  const at = byteBuffer.reserve(length)
  const { view, bytes } = byteBuffer
  view.setUint32(at, length, true)
  bytes[at + KIND_OFFSET] = EVENT.userEvent
  bytes[at + 5] = EVENT_SOURCES[source]
  view.setUint16(at + 6, nameLength, true)
  view.setUint32(at + 8, payloadLength, true)
  view.setFloat64(at + 12, lamportTime, true)
  view.setUint32(at + 20, event.processNumber, true)
  view.setFloat64(at + 24, event.seq, true)
  copy(bytes, at + EVENT_HEADER_BYTES, event.bytes, nameStart, event.nameEnd)
  copy(bytes, at + EVENT_HEADER_BYTES + nameLength, event.bytes, sourceStart, event.sourceEnd)
  copy(
    bytes,
    at + EVENT_HEADER_BYTES + nameLength + senderLength,
    event.bytes,
    payloadStart,
    event.payloadEnd,
  )
}

/** Writes a marker for lost events of a sender. Queues treat it as a user event without a name. */
export function writeEventsLost(byteBuffer: ByteBuffer, sender: Uint8Array, count: number): void {
  const length = EVENT_HEADER_BYTES + sender.length + LOST_BYTES
  const at = byteBuffer.reserve(length)
  const { view, bytes } = byteBuffer
  view.setUint32(at, length, true)
  bytes[at + KIND_OFFSET] = EVENT.userEvent
  bytes[at + 5] = EVENT_SOURCES.lost
  view.setUint16(at + 6, 0, true)
  view.setUint32(at + 8, LOST_BYTES, true)
  view.setFloat64(at + 12, 0, true)
  copy(bytes, at + EVENT_HEADER_BYTES, sender, 0, sender.length)
  view.setFloat64(at + EVENT_HEADER_BYTES + sender.length, count, true)
}

/** Appends a whole record. */
export function appendRecord(byteBuffer: ByteBuffer, record: Uint8Array): void {
  const at = byteBuffer.reserve(record.length)
  byteBuffer.bytes.set(record, at)
}

/** Bytes of the record at an offset. */
export function recordLength(bytes: Uint8Array, at: number): number {
  return bytes[at] + (bytes[at + 1] << 8) + (bytes[at + 2] << 16) + bytes[at + 3] * 0x100_0000
}

let viewed: Uint8Array = new Uint8Array(0)
let view: DataView = new DataView(viewed.buffer)

/** A `DataView` of the bytes. The last one is cached, since many readers share one buffer. */
function viewOf(bytes: Uint8Array): DataView {
  if (viewed !== bytes) {
    view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    viewed = bytes
  }
  return view
}

/** Reads the records of a buffer in place. The getters read the record at `at`. */
export class EventReader {
  readonly bytes: Uint8Array
  readonly #view: DataView
  at: number

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes
    this.#view = viewOf(bytes)
    this.at = at
  }

  get atEnd(): boolean {
    return this.at >= this.bytes.length
  }
  next(): void {
    this.at += this.length
  }
  get length(): number {
    return this.#view.getUint32(this.at, true)
  }
  /** The record, safe to retain. A record in shared memory is not copied. */
  get record(): Uint8Array {
    const { bytes, at } = this
    const end = at + this.length
    return bytes.buffer instanceof SharedArrayBuffer ? bytes.subarray(at, end) : bytes.slice(at, end)
  }
  get kind(): number {
    return this.bytes[this.at + KIND_OFFSET]
  }
  get isMember(): boolean {
    const { kind } = this
    return kind !== EVENT.userEvent && kind !== EVENT.query && kind !== EVENT.skipped
  }

  // Members
  get status(): number {
    return this.bytes[this.at + MEMBER_OFFSETS.status]
  }
  get row(): number {
    return this.#view.getUint32(this.at + MEMBER_OFFSETS.row, true)
  }
  get instance(): number {
    return this.#view.getUint32(this.at + MEMBER_OFFSETS.instance, true)
  }
  get incarnation(): number {
    return this.#view.getUint32(this.at + MEMBER_OFFSETS.incarnation, true)
  }
  get statusTime(): number {
    return this.#view.getFloat64(this.at + MEMBER_OFFSETS.statusTime, true)
  }
  get port(): number {
    return this.#view.getUint16(this.at + MEMBER_OFFSETS.port, true)
  }
  /** Whether the next record belongs to the same event. */
  get isContinued(): boolean {
    return (this.bytes[this.at + MEMBER_OFFSETS.flags] & IS_CONTINUED) > 0
  }
  get hasExited(): boolean {
    return (this.bytes[this.at + MEMBER_OFFSETS.flags] & HAS_EXITED) > 0
  }
  /** pmin, pmax, pcur, dmin, dmax, dcur. */
  get versions(): Uint8Array {
    return this.bytes.subarray(this.at + MEMBER_OFFSETS.versions, this.at + MEMBER_OFFSETS.versions + 6)
  }
  get address(): Uint8Array {
    const start = this.at + MEMBER_OFFSETS.address
    return this.bytes.subarray(start, start + this.bytes[this.at + MEMBER_OFFSETS.addressLength])
  }
  get name(): Uint8Array {
    const start = this.at + MEMBER_OFFSETS.address + this.bytes[this.at + MEMBER_OFFSETS.addressLength]
    return this.bytes.subarray(start, start + this.#view.getUint16(this.at + MEMBER_OFFSETS.nameLength, true))
  }
  get meta(): Uint8Array {
    const end = this.#metaEnd
    return this.bytes.subarray(end - this.#view.getUint16(this.at + MEMBER_OFFSETS.metaLength, true), end)
  }
  /** The fields that an update has replaced, if they are known. */
  get before(): PreviousFields | undefined {
    if ((this.bytes[this.at + MEMBER_OFFSETS.flags] & HAS_BEFORE) === 0) return undefined
    const at = this.#metaEnd
    const addressEnd = at + BEFORE_HEADER_BYTES + this.bytes[at + 6]
    return {
      incarnation: this.#view.getUint32(at, true),
      port: this.#view.getUint16(at + 4, true),
      address: this.bytes.subarray(at + BEFORE_HEADER_BYTES, addressEnd),
      meta: this.bytes.subarray(addressEnd, this.at + this.length),
    }
  }
  get #metaEnd(): number {
    const { bytes, at } = this
    const nameAt = at + MEMBER_OFFSETS.address + bytes[at + MEMBER_OFFSETS.addressLength]
    const metaAt = nameAt + this.#view.getUint16(at + MEMBER_OFFSETS.nameLength, true)
    return metaAt + this.#view.getUint16(at + MEMBER_OFFSETS.metaLength, true)
  }

  // User events and queries
  get mayCoalesce(): boolean {
    return this.bytes[this.at + 5] === EVENT_SOURCES.coalesce
  }
  get isReplayed(): boolean {
    return this.bytes[this.at + 5] === EVENT_SOURCES.replayed
  }
  /** The number of lost events if this record marks a gap; otherwise 0. */
  get lostEvents(): number {
    if (this.bytes[this.at + 5] !== EVENT_SOURCES.lost) return 0
    return this.#view.getFloat64(this.at + this.length - LOST_BYTES, true)
  }
  get lamportTime(): number {
    return this.#view.getFloat64(this.at + 12, true)
  }
  /** Identifies the sender process of a user event; 0 for Serf agents. */
  get processNumber(): number {
    return this.#view.getUint32(this.at + 20, true)
  }
  get seq(): number {
    return this.#view.getFloat64(this.at + 24, true)
  }
  get eventName(): Uint8Array {
    const start = this.at + EVENT_HEADER_BYTES
    return this.bytes.subarray(start, start + this.#view.getUint16(this.at + 6, true))
  }
  /** The claimed sender of a user event; empty if unknown. */
  get senderName(): Uint8Array {
    const start = this.at + EVENT_HEADER_BYTES + this.#view.getUint16(this.at + 6, true)
    return this.bytes.subarray(start, this.at + this.length - this.#view.getUint32(this.at + 8, true))
  }
  get payload(): Uint8Array {
    const end = this.at + this.length
    return this.bytes.subarray(end - this.#view.getUint32(this.at + 8, true), end)
  }
}
