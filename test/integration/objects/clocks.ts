/**
 * Lets a program move the clocks of its main thread. The library captures them when it loads, so pass this
 * file to `--import`.
 */
import { performance } from 'node:perf_hooks'

/** In milliseconds. The uptime of the machine stays as it is. */
export const clockErrors = { monotonic: 0, wall: 0 }

const prototype: typeof performance = Object.getPrototypeOf(performance)
const monotonic = prototype.now.bind(performance)
const wall = Date.now
prototype.now = () => monotonic() + clockErrors.monotonic
Date.now = () => wall() + clockErrors.wall

/** Stops this process until SIGCONT. As on a suspended machine, its monotonic clock misses that time. */
export function suspend(): void {
  const stoppedAt = monotonic()
  process.kill(process.pid, 'SIGSTOP')
  clockErrors.monotonic -= monotonic() - stoppedAt
}
