/**
 * A restarted member asks the origin of a query whether it is newer than the restart. The inquiry is a
 * `_serf_ping` query with this payload, so that a Serf agent only advances its clock.
 */
import { type Reader, readMessage, U32 } from '../msgpack/reader.ts'
import { Writer } from '../msgpack/writer.ts'

export interface RestartInquiry {
  /** Those of the query in question. */
  lamportTime: number
  id: number
  /** The time since the restart. */
  uptimeMs: number
}

export function writeRestartInquiry({ lamportTime, id, uptimeMs }: RestartInquiry): Uint8Array {
  const writer = new Writer()
  for (const number of [lamportTime, id, Math.floor(uptimeMs)]) writer.uint(number)
  return writer.copy()
}

/** Undefined if the payload is malformed. */
export function readRestartInquiry(
  bytes: Uint8Array,
  start: number,
  end: number,
): RestartInquiry | undefined {
  const inquiry: RestartInquiry = { lamportTime: 0, id: 0, uptimeMs: 0 }
  return readMessage(inquiry, bytes, start, end, inquiryFields) ? inquiry : undefined
}

function inquiryFields(inquiry: RestartInquiry, reader: Reader): void {
  inquiry.lamportTime = reader.lamport()
  inquiry.id = reader.uint(U32)
  inquiry.uptimeMs = reader.lamport()
}
