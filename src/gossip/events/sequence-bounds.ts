/**
 * Validates the names, sequence numbers and ages that peers send. No correct member exceeds these bounds,
 * and an invalid value that was stored would spread to every member with the next push/pull or ping.
 */
import { MAX_PEER_NAME_BYTES } from '../../wire/messages/claim.ts'
import type {
  AgedWatermark,
  NewestEvent,
  NewestEvents,
  RepairRequest,
  RepairResponse,
  SequenceSummary,
} from '../../wire/messages/event-repair.ts'

/**
 * Enough for nine years at a million events a second, and low enough for the poll IDs of
 * `send-window.ts` to be safe integers.
 */
const MAX_SEQ = 2 ** 48
/** 35 years. */
const MAX_AGE_MS = 2 ** 40

export function isValidName({ length }: Uint8Array): boolean {
  return length <= MAX_PEER_NAME_BYTES
}

/** The sender and sequence number of a user event. */
export function isValidOrigin(event: { sourceStart: number; sourceEnd: number; seq: number }): boolean {
  return event.sourceEnd - event.sourceStart <= MAX_PEER_NAME_BYTES && event.seq <= MAX_SEQ
}

export function isValidSummary({ source, watermarks }: SequenceSummary): boolean {
  return isValidName(source) && watermarks.every(isValidWatermark)
}

export function isValidRequest({ from, source, ranges }: RepairRequest): boolean {
  return isValidName(from) && isValidName(source) && ranges.every((seq) => seq <= MAX_SEQ)
}

export function isValidResponse(response: RepairResponse): boolean {
  return isValidSummary(response) && response.first <= MAX_SEQ
}

export function isValidNewest({ from, newest }: NewestEvents): boolean {
  return isValidName(from) && newest.every(isValidEntry)
}

function isValidEntry({ source, seq, watermarks = [] }: NewestEvent): boolean {
  return (
    isValidName(source) &&
    seq <= MAX_SEQ &&
    watermarks.every(isValidWatermark) &&
    (watermarks.at(-1)?.seq ?? 0) <= seq
  )
}

/** Watermarks must ascend by sequence number, since readers take the last watermark as the newest. */
function isValidWatermark(
  { seq, ageMs }: AgedWatermark,
  index: number,
  watermarks: readonly AgedWatermark[],
): boolean {
  return seq <= MAX_SEQ && ageMs <= MAX_AGE_MS && (index === 0 || seq > watermarks[index - 1].seq)
}
