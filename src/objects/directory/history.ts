/** What is known of the past of a copy. It moves with its key, and decides a conflict. */
import type { Ages } from '../protocol.ts'

/** Earlier than any time, and still a number in JSON. */
export const NEVER = -(2 ** 50)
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
  return { calls: 0, openedAt: NEVER, usedAt: NEVER, savedAt: NEVER }
}

export function isYoung({ openedAt }: Readonly<History>, now: number): boolean {
  return now - openedAt < YOUNG_MS
}

/** A history as it travels. A holder of 2.0.0 sends and reads only the first two values. */
export type WireHistory = readonly [ageMs: number, holdersAtOpen: number, ages: Ages | undefined]

/**
 * 2.0.0 prefers the newest copy that at least half of the holders have opened. A young copy without a save
 * claims no holders, so that it loses there too.
 */
export function writeHistory(history: Readonly<History>, isTombstone: boolean, now: number): WireHistory {
  const [opened, used, saved] = [history.openedAt, history.usedAt, history.savedAt].map((time) =>
    Math.round(now - time),
  )
  const holdersAtOpen = isYoung(history, now) && saved > opened ? 0 : Number.MAX_SAFE_INTEGER
  return [isTombstone ? used : opened, holdersAtOpen, [history.calls, opened, used, saved]]
}

/** A copy of 2.0.0 counts as having one call, and as saved if 2.0.0 would prefer it to older copies. */
export function readHistory(
  [ageMs, holdersAtOpen, ages]: WireHistory,
  holders: number,
  now: number,
): History {
  const [calls, opened, used, saved] = ages ?? [
    1,
    ageMs,
    ageMs,
    2 * holdersAtOpen >= holders ? ageMs : -NEVER,
  ]
  return { calls, openedAt: now - opened, usedAt: now - used, savedAt: now - Math.max(saved, used) }
}
