/** The clock of leaders, and their timers. */
import { uptime } from 'node:os'
import { clearTimeout, performance, setTimeout, sleep } from '../../system/timers.ts'
import type { Clock } from './lock.ts'

/** Some systems report their uptime in whole seconds. */
const UPTIME_TOLERANCE_MS = 1_500

/**
 * Milliseconds for which the machine was suspended. `performance.now()` stops during that time, but
 * the machine's uptime continues, and so does the lease in the store.
 */
let slept = 0
const first = uptime() * 1_000 - performance.now()

function now(): number {
  const running = performance.now()
  const behind = uptime() * 1_000 - running - first
  if (behind - slept > UPTIME_TOLERANCE_MS) slept = behind
  return running + slept
}

/** The timers of single requests. Most are cancelled, which costs less here than with a signal. */
export const TIMERS = {
  now: (): number => performance.now(),
  /** Returns a function that cancels the timer. */
  start(milliseconds: number, run: () => void): () => void {
    const timer = setTimeout(run, milliseconds)
    return () => clearTimeout(timer)
  },
}

/** For background work: its timers do not keep the process alive. */
export const BACKGROUND_CLOCK: Clock = {
  now,
  sleep: (milliseconds, signal) =>
    sleep(milliseconds, { ref: false, ...(signal !== undefined && { signal }) }),
}

/** The timers of this clock keep the process alive. */
export const CLOCK: Clock = {
  now,
  sleep: (milliseconds, signal) => sleep(milliseconds, signal === undefined ? {} : { signal }),
  background: BACKGROUND_CLOCK,
}
