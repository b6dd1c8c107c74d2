/** What is known of the past of a copy. It moves with its key, and decides a conflict. */
import type { Ages } from '../protocol.ts'

/** Earlier than any time, and still a number in JSON. */
export const EARLIEST = -(2 ** 50)
/** A separation that is shorter than this never replaces what was there before it. */
const YOUNG_MS = 60_000

/** The times are those of this process's monotonic clock. */
export interface History {
  calls: number
  /** When the key was first opened. */
  openedAt: number
  /** The time of the last call. */
  usedAt: number
  /** The time of the last call that was saved. */
  savedAt: number
}

export function emptyHistory(): History {
  return { calls: 0, openedAt: EARLIEST, usedAt: EARLIEST, savedAt: EARLIEST }
}

export function isYoung({ openedAt }: Readonly<History>, now: number): boolean {
  return now - openedAt < YOUNG_MS
}

export function writeHistory({ calls, openedAt, usedAt, savedAt }: Readonly<History>, now: number): Ages {
  return [calls, Math.round(now - openedAt), Math.round(now - usedAt), Math.round(now - savedAt)]
}

export function readHistory([calls, opened, used, saved]: Ages, now: number): History {
  return { calls, openedAt: now - opened, usedAt: now - used, savedAt: now - Math.max(saved, used) }
}
