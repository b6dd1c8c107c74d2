/**
 * Serf's `LamportClock`. Serf accepts any time, so one malicious packet could push its clock to
 * 2^64 - 1, after which it wraps to 0. This clock rejects times above a limit, which also keeps
 * them exact in a double although the wire format has 64 bits.
 */

/** Later times are rejected. A clock at the limit stays exact for another 2^20 increments. */
export const LAMPORT_LIMIT = Number.MAX_SAFE_INTEGER - 2 ** 20

/**
 * Times further ahead of the clock are rejected. At 1,000 messages a second, a cluster needs 30
 * years to count this far.
 */
const MAX_JUMP = 2 ** 40

export class LamportClock {
  #time: number

  /** Starts at 1, since 0 means "never". */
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
