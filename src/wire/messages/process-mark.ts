/**
 * The field `P` of alive messages, members in a state, and join intents. It tells the processes of
 * one member apart. Only the member itself makes a mark, and others pass it on.
 */
import { Reader } from '../msgpack/reader.ts'
import type { Writer } from '../msgpack/writer.ts'

export interface ProcessMark {
  /** Never 0. The processes of a share have the ID of the first one. */
  id: number
  /** Later than that of all earlier processes: see `isLater`. */
  generation: number
  /** Earlier processes have used all lower incarnations, as far as this one has detected. */
  since: number
  /** The member's incarnation when it made this mark. */
  incarnation: number
  isShared: boolean
}

const U32 = 0xffff_ffff
const MIN_NUMBERS = 4
const READER = new Reader()

/** Compares two generations, which wrap around. */
export function isLater(generation: number, other: number): boolean {
  return ((generation - other) | 0) > 0
}

/** Checks and skips a mark. Returns its offset for `markAt`. Throws Malformed. */
export function skipMark(reader: Reader): number {
  const { at } = reader
  for (let left = reader.array(); left > 0; left--) reader.uint(U32)
  return at
}

/** The mark at an offset from `skipMark`; undefined for offset 0, or if it is incomplete. */
export function markAt(bytes: Uint8Array, at: number): ProcessMark | undefined {
  if (at === 0) return undefined
  const reader = READER.reset(bytes, at)
  const count = reader.array()
  const mark =
    count < MIN_NUMBERS
      ? undefined
      : {
          id: reader.uint(U32),
          generation: reader.uint(U32),
          since: reader.uint(U32),
          incarnation: reader.uint(U32),
          isShared: count > MIN_NUMBERS && reader.uint(U32) === 1,
        }
  reader.release()
  return mark?.id === 0 ? undefined : mark
}

export function writeMark(writer: Writer, mark: ProcessMark): void {
  writer.array(MIN_NUMBERS + Number(mark.isShared))
  writer.uint(mark.id)
  writer.uint(mark.generation)
  writer.uint(mark.since)
  writer.uint(mark.incarnation)
  if (mark.isShared) writer.uint(1)
}
