/** The clock of leaders, and their timers. */
import { uptime } from 'node:os'
import { performance, sleep } from '../../system/timers.ts'
import type { Clock } from './lock.ts'

/** Some systems tell their uptime in whole seconds. */
const UPTIME_TOLERANCE_MS = 1_500

/**
 * Milliseconds that the machine has slept. The clock of the process stands still then, and the
 * uptime of the machine does not.
 */
let slept = 0
const first = uptime() * 1_000 - performance.now()

function now(): number {
  const running = performance.now()
  const behind = uptime() * 1_000 - running - first
  if (behind - slept > UPTIME_TOLERANCE_MS) slept = behind
  return running + slept
}

/** Its timers keep the process. */
export const CLOCK: Clock = {
  now,
  sleep: (milliseconds, signal) => sleep(milliseconds, signal === undefined ? {} : { signal }),
}

/** For background work: its timers do not keep the process alive. */
export const BACKGROUND_CLOCK: Clock = {
  now,
  sleep: (milliseconds, signal) =>
    sleep(milliseconds, { ref: false, ...(signal !== undefined && { signal }) }),
}
