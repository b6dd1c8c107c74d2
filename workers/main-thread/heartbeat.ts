/**
 * A counter that a timer on the main thread increments. The detector reads it to detect a blocked
 * main thread.
 */
import { heartbeatInterval } from '../../src/detector/main-thread-watchdog.ts'
import { clearInterval, setInterval } from '../../src/system/timers.ts'

/** The counter, in memory that both threads share. */
export type Heartbeats = Int32Array<SharedArrayBuffer>

export class Heartbeat {
  readonly count: Heartbeats = new Int32Array(new SharedArrayBuffer(4))
  readonly #timer: NodeJS.Timeout | undefined

  /**
   * `after` is the shortest stall to detect, in milliseconds; 0 disables the counter. The timer
   * does not keep the process alive.
   */
  constructor(after: number) {
    if (after === 0) return
    const interval = heartbeatInterval(after) / 2
    this.#timer = setInterval(() => Atomics.add(this.count, 0, 1), interval).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }
}
