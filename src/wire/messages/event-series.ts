/**
 * What members say to each other about missing events: a question, the events as they were, and the
 * newest numbers, which ride on pings. Serf agents do not know these messages and would log a
 * warning, so only members that speak of numbers get them.
 */
import { MESSAGE, SERF } from '../message-types.ts'
import { Malformed, type Reader, readMessage } from '../msgpack/reader.ts'
import { Writer } from '../msgpack/writer.ts'
import { keysOf, NEWEST, recordReader, SERF_MESSAGES, STREAM } from './fields.ts'

const U32 = 0xffff_ffff
const EMPTY = new Uint8Array(0)
const WRITER = new Writer()
const MAX_REQUESTED_SEQS = 1_024
/** Streams that are read from a state. Further ones are skipped. */
const MAX_STREAMS = 4_096
const MAX_MARKS = 64
const WRONG_NUMBERS = new Malformed('numbers that are no pairs, or too many')

/** The events of one process of a member. */
export interface SeriesName {
  /** Name of the member, in UTF-8. */
  source: Uint8Array
  /** The number that the process has chosen. */
  processNumber: number
}

/** All events up to a sequence number were sent at least so long ago. */
export interface AgedMark {
  number: number
  ageMs: number
}

/** What a push/pull says about a stream. The last mark has its newest number. */
export interface StreamSummary extends SeriesName {
  marks: AgedMark[]
}

export interface EventQuestion extends SeriesName {
  /** Name of the member that asks. */
  from: Uint8Array
  /** The first and the last number of each gap, in ascending order. */
  numbers: number[]
  /**
   * If it is not known which event is the first one for the asker: the Lamport time from which on
   * events count. Else 0.
   */
  since: number
  /** Whether the answer must come by way of another member, as the question did. */
  isRelayed: boolean
  /** The id of a probe, whose response has no events; 0 for a request. Version 0.3 ignores it. */
  probe: number
}

export interface EventAnswer extends SeriesName {
  /** The first event that its sender can still send; 0 if another member answers. */
  first: number
  /** Whether the sender says that this process has ended. */
  hasEnded: boolean
  /** Whole messages, as they were broadcast. */
  events: Uint8Array[]
  /** The id of the probe that this responds to, or 0. */
  probe: number
  /** The history of the stream, for a probe with `since`. */
  marks: AgedMark[]
}

export interface NewestEvent extends SeriesName {
  number: number
}

export interface NewestEvents {
  /** Name of the member that says so. */
  from: Uint8Array
  newest: NewestEvent[]
}

const QUESTION = recordReader(SERF_MESSAGES.eventQuestion)
const ANSWER = recordReader(SERF_MESSAGES.eventAnswer)
const NEWEST_EVENTS = recordReader(SERF_MESSAGES.newestEvents)
const ONE = recordReader(NEWEST)
const SUMMARY = recordReader(STREAM)
const question = keysOf(SERF_MESSAGES.eventQuestion)
const answer = keysOf(SERF_MESSAGES.eventAnswer)
const newest = keysOf(SERF_MESSAGES.newestEvents)

/** Writes a question, with the type bytes of memberlist and Serf. */
export function writeEventQuestion(asked: EventQuestion): Uint8Array {
  const writer = begin(SERF.eventQuestion, asked.probe === 0 ? 6 : 7)
  writer.key(question.From)
  writer.raw(asked.from)
  writer.key(question.Numbers)
  writer.array(asked.numbers.length)
  // Each number as its distance from the one before, which is short.
  for (const [i, number] of asked.numbers.entries()) writer.uint(number - (asked.numbers[i - 1] ?? 0))
  writer.key(question.Process)
  writer.uint(asked.processNumber)
  writer.key(question.Relayed)
  writer.bool(asked.isRelayed)
  writer.key(question.Since)
  writer.uint(asked.since)
  writer.key(question.Source)
  writer.raw(asked.source)
  if (asked.probe === 0) return writer.copy()
  writer.key(question.Probe)
  writer.uint(asked.probe)
  return writer.copy()
}

/** Reads the body of a question; undefined if it is malformed. */
export function readEventQuestion(bytes: Uint8Array, start: number, end: number): EventQuestion | undefined {
  const asked: EventQuestion = {
    ...{ source: EMPTY, processNumber: 0, from: EMPTY, numbers: [], since: 0, isRelayed: false, probe: 0 },
  }
  return readMessage(asked, bytes, start, end, questionFields) ? asked : undefined
}

function questionFields(asked: EventQuestion, reader: Reader): void {
  QUESTION.begin(reader)
  for (let field = QUESTION.next(reader); field >= 0; field = QUESTION.next(reader)) {
    if (field === 0) asked.from = view(reader)
    else if (field === 1) asked.numbers = numbersIn(reader)
    else if (field === 2) asked.processNumber = reader.uint(U32)
    else if (field === 3) asked.isRelayed = reader.bool()
    else if (field === 4) asked.since = reader.lamport()
    else if (field === 6) asked.probe = reader.lamport()
    else asked.source = view(reader)
  }
  if (asked.numbers.length === 0 || asked.numbers.length % 2 !== 0) throw WRONG_NUMBERS
}

function numbersIn(reader: Reader): number[] {
  const count = reader.array()
  if (count > MAX_REQUESTED_SEQS) throw WRONG_NUMBERS
  const numbers: number[] = []
  for (let i = 0; i < count; i++) numbers.push(reader.lamport() + (numbers[i - 1] ?? 0))
  return numbers
}

/** Writes an answer, with the type bytes of memberlist and Serf. */
export function writeEventAnswer(given: EventAnswer): Uint8Array {
  const writer = begin(SERF.eventAnswer, given.probe === 0 ? 5 : 7)
  writer.key(answer.Ended)
  writer.bool(given.hasEnded)
  writer.key(answer.Events)
  writer.array(given.events.length)
  for (const event of given.events) writer.raw(event)
  writer.key(answer.First)
  writer.uint(given.first)
  writer.key(answer.Process)
  writer.uint(given.processNumber)
  writer.key(answer.Source)
  writer.raw(given.source)
  if (given.probe === 0) return writer.copy()
  writer.key(answer.Probe)
  writer.uint(given.probe)
  writer.key(answer.Marks)
  writeMarks(writer, given.marks)
  return writer.copy()
}

/**
 * Bytes of an answer beside the name of the sender and the events, and those that each event adds.
 */
export const ANSWER_FRAME = { bytes: 64, perEvent: 3 }

/** Reads the body of an answer; undefined if it is malformed. */
export function readEventAnswer(bytes: Uint8Array, start: number, end: number): EventAnswer | undefined {
  const given: EventAnswer = {
    source: EMPTY,
    processNumber: 0,
    first: 0,
    hasEnded: false,
    events: [],
    probe: 0,
    marks: [],
  }
  return readMessage(given, bytes, start, end, answerFields) ? given : undefined
}

function answerFields(given: EventAnswer, reader: Reader): void {
  ANSWER.begin(reader)
  for (let field = ANSWER.next(reader); field >= 0; field = ANSWER.next(reader)) {
    if (field === 0) given.hasEnded = reader.bool()
    else if (field === 1) for (let left = reader.array(); left > 0; left--) given.events.push(view(reader))
    else if (field === 2) given.first = reader.lamport()
    else if (field === 3) given.processNumber = reader.uint(U32)
    else if (field === 5) given.probe = reader.lamport()
    else if (field === 6) given.marks = marksIn(reader)
    else given.source = view(reader)
  }
}

/** Writes the newest numbers as a ping carries them. */
export function writeNewest(list: readonly NewestEvent[]): Uint8Array {
  const writer = WRITER.reset()
  writer.array(list.length)
  for (const { source, processNumber, number } of list) {
    // A record as a list of its values, which Go's codec reads too, is shorter.
    writer.array(3)
    writer.raw(source)
    writer.uint(processNumber)
    writer.uint(number)
  }
  return writer.copy()
}

/**
 * Makes a message for gossip of the newest numbers in a ping, with the type bytes of memberlist and
 * Serf.
 */
export function newestEventsOf(from: Uint8Array, list: Uint8Array): Uint8Array {
  const writer = begin(SERF.newestEvents, 2)
  writer.key(newest.From)
  writer.raw(from)
  writer.key(newest.Newest)
  writer.append(list)
  return writer.copy()
}

/** Reads the body of a message about the newest numbers; undefined if it is malformed. */
export function readNewestEvents(bytes: Uint8Array, start: number, end: number): NewestEvents | undefined {
  const said: NewestEvents = { from: EMPTY, newest: [] }
  return readMessage(said, bytes, start, end, newestFields) ? said : undefined
}

function newestFields(said: NewestEvents, reader: Reader): void {
  NEWEST_EVENTS.begin(reader)
  for (let field = NEWEST_EVENTS.next(reader); field >= 0; field = NEWEST_EVENTS.next(reader)) {
    if (field === 0) said.from = view(reader)
    else said.newest = readNewest(reader)
  }
}

/** Reads the newest numbers as a ping carries them. Throws Malformed. */
export function readNewest(reader: Reader): NewestEvent[] {
  const list: NewestEvent[] = []
  for (let left = reader.array(); left > 0; left--) list.push(seriesIn(reader))
  return list
}

function seriesIn(reader: Reader): NewestEvent {
  const one: NewestEvent = { source: EMPTY, processNumber: 0, number: 0 }
  ONE.begin(reader)
  for (let field = ONE.next(reader); field >= 0; field = ONE.next(reader)) {
    if (field === 0) one.source = view(reader)
    else if (field === 1) one.processNumber = reader.uint(U32)
    else one.number = reader.lamport()
  }
  return one
}

/** Writes the streams as a push/pull carries them, each as a list of its values. */
export function writeStreams(writer: Writer, streams: readonly StreamSummary[]): void {
  writer.array(streams.length)
  for (const { source, processNumber, marks } of streams) {
    writer.array(3)
    writer.raw(source)
    writer.uint(processNumber)
    writeMarks(writer, marks)
  }
}

/** An upper bound of the bytes that `writeStreams` writes. */
export function maxBytesOf(streams: readonly StreamSummary[]): number {
  return streams.reduce((sum, { source, marks }) => sum + source.length + 16 + 18 * marks.length, 0)
}

/** Reads the streams of a push/pull. Throws Malformed. */
export function readStreams(reader: Reader): StreamSummary[] {
  const streams: StreamSummary[] = []
  for (let left = reader.array(); left > 0; left--) {
    if (streams.length < MAX_STREAMS) streams.push(summaryIn(reader))
    else reader.skip()
  }
  return streams
}

function summaryIn(reader: Reader): StreamSummary {
  const stream: StreamSummary = { source: EMPTY, processNumber: 0, marks: [] }
  SUMMARY.begin(reader)
  for (let field = SUMMARY.next(reader); field >= 0; field = SUMMARY.next(reader)) {
    if (field === 0) stream.source = view(reader)
    else if (field === 1) stream.processNumber = reader.uint(U32)
    else stream.marks = marksIn(reader)
  }
  return stream
}

function writeMarks(writer: Writer, marks: readonly AgedMark[]): void {
  writer.array(2 * marks.length)
  for (const { number, ageMs } of marks) {
    writer.uint(number)
    writer.uint(ageMs)
  }
}

function marksIn(reader: Reader): AgedMark[] {
  const count = reader.array()
  if (count % 2 !== 0 || count > 2 * MAX_MARKS) throw WRONG_NUMBERS
  const marks: AgedMark[] = []
  while (marks.length < count / 2) marks.push({ number: reader.lamport(), ageMs: reader.lamport() })
  return marks
}

function begin(type: number, fields: number): Writer {
  const writer = WRITER.reset()
  writer.byte(MESSAGE.user)
  writer.byte(type)
  writer.map(fields)
  return writer
}

/** Reads a byte string without copying it. */
export function view(reader: Reader): Uint8Array {
  reader.raw()
  return reader.rawBytes.subarray(reader.rawStart, reader.rawEnd)
}
