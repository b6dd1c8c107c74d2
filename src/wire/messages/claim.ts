/**
 * A claim is a peer's statement about a member: an alive, suspect or dead message, or an entry of a
 * push/pull. `Claim` is reused and holds only offsets, so reading one allocates nothing.
 */

import { EMPTY } from '../../util/bytes.ts'
import type { RecordOffsets } from '../../util/member-slab.ts'
import { type Delivery, MESSAGE } from '../message-types.ts'
import { BYTES_AS_LIST, Malformed, type Reader, readMessage, U8, U16, U32 } from '../msgpack/reader.ts'
import type { Writer } from '../msgpack/writer.ts'
import { indexesOf, keysOf, MEMBERLIST, PUSH_PULL_HEADER, PUSH_PULL_NODE, recordReader } from './fields.ts'
import { type ProcessStamp, skipStamp, writeStamp } from './process-stamp.ts'

const MAX_PACKET_BYTES = 65_536
/** The longest member name that is accepted from a peer. */
export const MAX_PEER_NAME_BYTES = 1_024
const LONG_WITNESS = new Malformed('a witness that is longer than any name')

/**
 * The evidence that a process has exited, in a suspect or dead message: its connection to the
 * sender closed, or its port refuses connections. `none` means that it did not respond.
 */
export const EVIDENCE = { none: 0, connection: 1, refusal: 2 } as const

/** Starts and ends are offsets into `bytes`. */
export class Claim {
  bytes: Uint8Array = EMPTY
  incarnation = 0
  /** One of `STATE`. Only members of a push/pull have one. */
  state = 0
  port = 0
  nodeStart = 0
  nodeEnd = 0
  fromStart = 0
  fromEnd = 0
  /**
   * One of `EVIDENCE`. Only suspect and dead messages have evidence and a witness, which is another
   * member that observed it.
   */
  evidenceKind = 0
  witnessStart = 0
  witnessEnd = 0
  addressStart = 0
  addressEnd = 0
  metaStart = 0
  metaEnd = 0
  /** Whether meta was nil or missing, and not merely empty. */
  metaNil = true
  versionsStart = 0
  versionsEnd = 0
  /** The offset of the process stamp; 0 without one. */
  stampAt = 0
  /** Whether this is a member of a push/pull. */
  isEntry = false
  /** Set by the receiver, as is `source`. */
  delivery: Delivery = 'gossip'
  /** The sender's IP address. Empty for a retry, and for the response to this node's push/pull. */
  source = ''

  reset(bytes: Uint8Array): void {
    this.bytes = bytes
    this.incarnation = 0
    this.state = 0
    this.port = 0
    this.nodeStart = this.nodeEnd = 0
    this.fromStart = this.fromEnd = 0
    this.evidenceKind = 0
    this.witnessStart = this.witnessEnd = 0
    this.addressStart = this.addressEnd = 0
    this.metaStart = this.metaEnd = 0
    this.metaNil = true
    this.versionsStart = this.versionsEnd = 0
    this.stampAt = 0
    this.isEntry = false
    this.delivery = 'gossip'
    this.source = ''
  }
}

const ALIVE = recordReader(MEMBERLIST.alive)
const ALIVE_FIELD = indexesOf(MEMBERLIST.alive)
const SUSPECT = recordReader(MEMBERLIST.suspect)
const SUSPECT_FIELD = indexesOf(MEMBERLIST.suspect)
const NODE = recordReader(PUSH_PULL_NODE)
const NODE_FIELD = indexesOf(PUSH_PULL_NODE)

/** Reads the body of an alive message; false if it is malformed. */
export function readAlive(claim: Claim, bytes: Uint8Array, start: number, end: number): boolean {
  claim.reset(bytes)
  return readMessage(claim, bytes, start, end, aliveFields)
}

/** Reads the body of a suspect or dead message; false if it is malformed. */
export function readSuspect(claim: Claim, bytes: Uint8Array, start: number, end: number): boolean {
  claim.reset(bytes)
  return readMessage(claim, bytes, start, end, suspectFields)
}

/** Reads the next member of a push/pull; false if it is malformed. */
export function readPushPullNode(claim: Claim, reader: Reader): boolean {
  claim.reset(reader.bytes)
  try {
    nodeFields(claim, reader)
    return true
  } catch (error) {
    if (error instanceof Malformed) return false
    throw error
  }
}

function aliveFields(claim: Claim, reader: Reader): void {
  ALIVE.begin(reader)
  for (let field = ALIVE.next(reader); field >= 0; field = ALIVE.next(reader)) {
    if (field === ALIVE_FIELD.Addr) address(claim, reader)
    else if (field === ALIVE_FIELD.Incarnation) claim.incarnation = reader.uint(U32)
    else if (field === ALIVE_FIELD.Meta) meta(claim, reader)
    else if (field === ALIVE_FIELD.Node) node(claim, reader)
    else if (field === ALIVE_FIELD.Port) claim.port = reader.uint(U16)
    else if (field === ALIVE_FIELD.P) claim.stampAt = skipStamp(reader)
    else versions(claim, reader)
  }
}

function suspectFields(claim: Claim, reader: Reader): void {
  SUSPECT.begin(reader)
  for (let field = SUSPECT.next(reader); field >= 0; field = SUSPECT.next(reader)) {
    if (field === SUSPECT_FIELD.From) from(claim, reader)
    else if (field === SUSPECT_FIELD.Incarnation) claim.incarnation = reader.uint(U32)
    else if (field === SUSPECT_FIELD.Node) node(claim, reader)
    else if (field === SUSPECT_FIELD.Sign) claim.evidenceKind = reader.uint(U8)
    else witness(claim, reader)
  }
}

function nodeFields(claim: Claim, reader: Reader): void {
  NODE.begin(reader)
  for (let field = NODE.next(reader); field >= 0; field = NODE.next(reader)) {
    if (field === NODE_FIELD.Addr) address(claim, reader)
    else if (field === NODE_FIELD.Incarnation) claim.incarnation = reader.uint(U32)
    else if (field === NODE_FIELD.Meta) meta(claim, reader)
    else if (field === NODE_FIELD.Name) node(claim, reader)
    else if (field === NODE_FIELD.Port) claim.port = reader.uint(U16)
    else if (field === NODE_FIELD.State) claim.state = Number(reader.int64())
    else if (field === NODE_FIELD.P) claim.stampAt = skipStamp(reader)
    else versions(claim, reader)
  }
}

function node(claim: Claim, reader: Reader): void {
  const shift = readRawShift(claim, reader)
  claim.nodeStart = reader.rawStart + shift
  claim.nodeEnd = reader.rawEnd + shift
}

function from(claim: Claim, reader: Reader): void {
  const shift = readRawShift(claim, reader)
  claim.fromStart = reader.rawStart + shift
  claim.fromEnd = reader.rawEnd + shift
}

function witness(claim: Claim, reader: Reader): void {
  const shift = readRawShift(claim, reader)
  if (reader.rawEnd - reader.rawStart > MAX_PEER_NAME_BYTES) throw LONG_WITNESS
  claim.witnessStart = reader.rawStart + shift
  claim.witnessEnd = reader.rawEnd + shift
}

function address(claim: Claim, reader: Reader): void {
  const shift = readRawShift(claim, reader)
  claim.addressStart = reader.rawStart + shift
  claim.addressEnd = reader.rawEnd + shift
}

function meta(claim: Claim, reader: Reader): void {
  const shift = readRawShift(claim, reader)
  claim.metaStart = reader.rawStart + shift
  claim.metaEnd = reader.rawEnd + shift
  claim.metaNil = reader.rawNil
}

function versions(claim: Claim, reader: Reader): void {
  const shift = readRawShift(claim, reader)
  claim.versionsStart = reader.rawStart + shift
  claim.versionsEnd = reader.rawEnd + shift
}

/**
 * Reads a byte string, and returns the shift that turns its offsets into offsets into
 * `claim.bytes`. That is 0 unless it was encoded as a list of numbers, in which case it is appended
 * to a copy of the message.
 */
function readRawShift(claim: Claim, reader: Reader): number {
  reader.raw()
  if (reader.rawBytes === reader.bytes) return 0
  const shift = claim.bytes.length
  // No known peer writes this form. In a push/pull, one copy per member could exhaust memory.
  if (shift > MAX_PACKET_BYTES) throw BYTES_AS_LIST
  const longer = new Uint8Array(shift + reader.rawEnd)
  longer.set(claim.bytes)
  longer.set(reader.rawBytes.subarray(0, reader.rawEnd), shift)
  claim.bytes = longer
  return shift
}

export interface AliveFields {
  incarnation: number
  name: Uint8Array
  /** 4 or 16 bytes. */
  address: Uint8Array
  port: number
  /** Null is written as nil. */
  meta: Uint8Array | null
  /** Minimum, maximum and current version: of memberlist's protocol, then of Serf's. */
  versions: Uint8Array
  stamp?: ProcessStamp | undefined
}

const { Addr, Incarnation, Meta, Node, P, Port, Vsn } = keysOf(MEMBERLIST.alive)
const { From, Sign, Witness } = keysOf(MEMBERLIST.suspect)
const { Name, State } = keysOf(PUSH_PULL_NODE)
const { Join, Nodes, UserStateLen } = keysOf(PUSH_PULL_HEADER)

/** Writes an alive message with its type byte. */
export function writeAlive(writer: Writer, fields: AliveFields): void {
  writer.byte(MESSAGE.alive)
  writer.map(fields.stamp === undefined ? 6 : 7)
  writeCommon(writer, fields)
  writer.key(Node)
  writer.raw(fields.name)
  writer.key(Port)
  writer.uint(fields.port)
  writer.key(Vsn)
  writer.raw(fields.versions)
  writeAnyStamp(writer, fields.stamp)
}

/** The evidence that a process has exited, and the name of a witness (empty for none). */
export interface Evidence {
  /** One of `EVIDENCE`. */
  readonly kind: number
  readonly witness: Uint8Array
}

/** Writes a suspect or dead message with its type byte. */
export function writeSuspect(
  writer: Writer,
  type: typeof MESSAGE.suspect | typeof MESSAGE.dead,
  fields: { incarnation: number; name: Uint8Array; from: Uint8Array; evidence?: Evidence | undefined },
): void {
  const { evidence } = fields
  writer.byte(type)
  writer.map(evidence === undefined ? 3 : 5)
  writer.key(From)
  writer.raw(fields.from)
  writer.key(Incarnation)
  writer.uint(fields.incarnation)
  writer.key(Node)
  writer.raw(fields.name)
  if (evidence === undefined) return
  writer.key(Sign)
  writer.uint(evidence.kind)
  writer.key(Witness)
  writer.raw(evidence.witness)
}

/** Writes the header of a push/pull with its type byte. */
export function writePushPullHeader(
  writer: Writer,
  head: { join: boolean; nodes: number; userStateLength: number },
): void {
  writer.byte(MESSAGE.pushPull)
  writer.map(3)
  writer.key(Join)
  writer.bool(head.join)
  writer.key(Nodes)
  writer.uint(head.nodes)
  writer.key(UserStateLen)
  writer.uint(head.userStateLength)
}

/** Writes one member of a push/pull. */
export function writePushPullNode(writer: Writer, fields: AliveFields & { state: number }): void {
  writer.map(fields.stamp === undefined ? 7 : 8)
  writeCommon(writer, fields)
  writer.key(Name)
  writer.raw(fields.name)
  writer.key(Port)
  writer.uint(fields.port)
  writer.key(State)
  writer.uint(fields.state)
  writer.key(Vsn)
  writer.raw(fields.versions)
  writeAnyStamp(writer, fields.stamp)
}

/**
 * Like `writePushPullNode`, for a member whose address, name and meta are contiguous. It creates no
 * views.
 */
export function writeNodeFromSlab(
  writer: Writer,
  { bytes, address, name, meta, end }: RecordOffsets,
  numbers: Pick<AliveFields, 'incarnation' | 'port' | 'versions' | 'stamp'> & { state: number },
): void {
  writer.map(numbers.stamp === undefined ? 7 : 8)
  writer.key(Addr)
  writer.raw(bytes, address, name)
  writer.key(Incarnation)
  writer.uint(numbers.incarnation)
  writer.key(Meta)
  writer.raw(bytes, meta, end)
  writer.key(Name)
  writer.raw(bytes, name, meta)
  writer.key(Port)
  writer.uint(numbers.port)
  writer.key(State)
  writer.uint(numbers.state)
  writer.key(Vsn)
  writer.raw(numbers.versions)
  writeAnyStamp(writer, numbers.stamp)
}

function writeAnyStamp(writer: Writer, stamp: ProcessStamp | undefined): void {
  if (stamp === undefined) return
  writer.key(P)
  writeStamp(writer, stamp)
}

function writeCommon(writer: Writer, fields: AliveFields): void {
  writer.key(Addr)
  writer.raw(fields.address)
  writer.key(Incarnation)
  writer.uint(fields.incarnation)
  writer.key(Meta)
  writer.raw(fields.meta)
}
