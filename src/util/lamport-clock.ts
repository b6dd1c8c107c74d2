/**
 * Serf's `LamportClock`. Serf follows any time, so a single malicious packet could bring the clock
 * to 2^64 - 1, after which it starts again at 0. This clock refuses times above a limit. Its times
 * are exact in a double, although messages have 64 bits for them.
 */

/**
 * Times above this are refused. A clock at the limit can still be incremented 2^20 times
 * without losing exactness.
 */
export const LAMPORT_LIMIT = Number.MAX_SAFE_INTEGER - 2 ** 20

/**
 * A time that is further ahead of the clock is refused. Even at a thousand messages a second, a
 * cluster needs thirty years to count this far.
 */
const MAX_JUMP = 2 ** 40

export class LamportClock {
  #time: number

  /** Starts at 1, since the time 0 stands for "never". */
  constructor(time = 1) {
    this.#time = time
  }

  get time(): number {
    return this.#time
  }

  /** Whether `witness` may be called with a time from a message. */
  admits(time: number): boolean {
    return time <= LAMPORT_LIMIT && time - this.#time <= MAX_JUMP
  }

  /** Adds 1, and returns the new time. */
  increment(): number {
    this.#time += 1
    return this.#time
  }

  /** Moves the clock past a time from a message. */
  witness(time: number): void {
    if (time >= this.#time) this.#time = time + 1
  }
}
