/** Checks the binary formats in the messages of a host process, whose readers trust every length. */

import { newCrashMemory } from '../../../src/gossip/crash-memory.ts'
import {
  EVENT,
  EVENT_HEADER_BYTES,
  EventReader,
  MEMBER_HEADER_BYTES,
  STATUS,
} from '../../../src/mail/event-records.ts'
import type { EventDelivery } from '../../../src/mail/mail.ts'
import { readQueryRecord } from '../../../src/mail/query-records.ts'
import { MAX_KEYS } from '../../../src/wire/framing/keyring.ts'
import { MAX_TAGS_BYTES } from '../../../src/wire/tags.ts'
import { CLOCKS_BYTES } from '../mail.ts'
import { crashMemoryOf } from '../member-state.ts'
import { count, uint32 } from './shapes.ts'
import { hasKeyLength, MAX_MEMBERS, wireNumber } from './values.ts'

const MEMORY_BYTES = newCrashMemory().byteLength
/** The mirror allocates columns up to the highest row. A freed row is not reused at once. */
const MAX_ROW = 2 * MAX_MEMBERS
const ADDRESS_LENGTHS = [4, 16]

/** The number of records in a buffer, or undefined if one is malformed. */
export function countRecords(bytes: Uint8Array): number | undefined {
  let records = 0
  for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) {
    if (!isRecord(reader)) return undefined
    records += 1
  }
  return records
}

/** Whether all buffers hold records, and the runs name no more than those. */
export function hasValidRuns({ buffers, runs }: EventDelivery): boolean {
  let left = 0
  for (const buffer of buffers) left += countRecords(buffer) ?? Number.NaN
  if (Number.isNaN(left) || runs.length % 3 !== 0) return false
  for (let run = 0; run < runs.length; run += 3) {
    left -= runs[run + 2]
    if (runs[run] >= buffers.length || runs[run + 2] === 0 || left < 0) return false
    const reader = new EventReader(buffers[runs[run]], runs[run + 1])
    for (let records = runs[run + 2]; records > 0; records--, reader.next())
      if (!isRecord(reader)) return false
  }
  return true
}

function isRecord(reader: EventReader): boolean {
  const available = reader.bytes.length - reader.at
  if (available < EVENT_HEADER_BYTES) return false
  const { length, kind } = reader
  if (length < EVENT_HEADER_BYTES || length > available || kind > EVENT.memberRestored) return false
  if (kind === EVENT.skipped) return true
  try {
    return reader.isMember ? isMember(reader) : isEvent(reader)
  } catch (error) {
    // A length in the record points beyond the buffer.
    if (error instanceof RangeError) return false
    throw error
  }
}

function isMember(reader: EventReader): boolean {
  const { length, row, status, statusTime, address, name, meta, before } = reader
  const end = reader.bytes.byteOffset + reader.at + length
  if (
    meta.byteOffset + meta.length > end ||
    length < MEMBER_HEADER_BYTES + address.length + name.length + meta.length
  )
    return false
  const hasAddresses =
    ADDRESS_LENGTHS.includes(address.length) && ADDRESS_LENGTHS.includes(before?.address.length ?? 4)
  return hasAddresses && row <= MAX_ROW && status <= STATUS.failed && wireNumber(statusTime)
}

function isEvent(reader: EventReader): boolean {
  const { length, eventName, payload, lamportTime } = reader
  if (length < EVENT_HEADER_BYTES + eventName.length + payload.length || !wireNumber(lamportTime))
    return false
  if (reader.kind === EVENT.userEvent) return wireNumber(reader.seq) && wireNumber(reader.lostEvents)
  const { address, source, filters, timeout } = readQueryRecord(reader)
  return wireNumber(timeout) && address.length + source.length + filters.length <= length
}

/** The start of a crash memory: the incarnation and the Lamport clocks. */
export function areClocks(bytes: Uint8Array): boolean {
  if (bytes.length !== CLOCKS_BYTES) return false
  const [incarnation, ...times] = new Float64Array(new Uint8Array(bytes).buffer)
  return uint32(incarnation) && times.every(count)
}

export function isCrashMemory(bytes: Uint8Array): boolean {
  if (bytes.length !== MEMORY_BYTES || !areClocks(bytes.subarray(0, CLOCKS_BYTES))) return false
  const { meta, keys = [] } = crashMemoryOf(bytes).memory.recall()
  return (meta?.length ?? 0) <= MAX_TAGS_BYTES && keys.length <= MAX_KEYS && keys.every(hasKeyLength)
}
