import { setTimeout as sleep } from 'node:timers/promises'

/** Stands in for the pool of a database client: queries wait for a connection in an unbounded queue. */
export class ConnectionPool {
  readonly #waiting: (() => void)[] = []
  #free: number

  constructor(size: number) {
    this.#free = size
  }

  /** Returns the time for which it had a connection, in ms. */
  async query(durationMs: number): Promise<number> {
    if (this.#free > 0) this.#free--
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    const startedAt = performance.now()
    await sleep(durationMs)
    const next = this.#waiting.shift()
    if (next === undefined) this.#free++
    else next()
    return performance.now() - startedAt
  }
}
