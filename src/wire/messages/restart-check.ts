/**
 * A restarted member asks the origin of a query whether it is newer than the restart. The check is a
 * `_serf_ping` query with this payload, so that a Serf agent only advances its clock.
 */
import { type Reader, readMessage } from '../msgpack/reader.ts'
import { Writer } from '../msgpack/writer.ts'

const U32 = 0xffff_ffff

export interface RestartCheck {
  /** Those of the query in question. */
  lamportTime: number
  id: number
  /** The time since the restart. */
  uptimeMs: number
}

export function writeRestartCheck({ lamportTime, id, uptimeMs }: RestartCheck): Uint8Array {
  const writer = new Writer()
  for (const number of [lamportTime, id, Math.floor(uptimeMs)]) writer.uint(number)
  return writer.copy()
}

/** Undefined if the payload is malformed. */
export function readRestartCheck(bytes: Uint8Array, start: number, end: number): RestartCheck | undefined {
  const check: RestartCheck = { lamportTime: 0, id: 0, uptimeMs: 0 }
  return readMessage(check, bytes, start, end, checkFields) ? check : undefined
}

function checkFields(check: RestartCheck, reader: Reader): void {
  check.lamportTime = reader.lamport()
  check.id = reader.uint(U32)
  check.uptimeMs = reader.lamport()
}
