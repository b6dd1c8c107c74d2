/** A clock that runs only in `pass`. */
import type { Timers } from '../../../src/client/agent-connection.ts'

/** Lets all promises settle that need no time. */
export const settled = (): Promise<void> => new Promise(setImmediate)

export class VirtualTimers implements Timers {
  #now = 0
  readonly #timers = new Set<{ at: number; run: () => void }>()

  readonly now = (): number => this.#now

  readonly schedule = (ms: number, run: () => void): (() => void) => {
    const timer = { at: this.#now + ms, run }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  get count(): number {
    return this.#timers.size
  }

  /** Lets time pass, from one timer to the next. Promises settle in between. */
  async pass(ms: number): Promise<void> {
    const end = this.#now + ms
    for (;;) {
      await settled()
      const next = [...this.#timers].sort((a, b) => a.at - b.at)[0]
      if (next === undefined || next.at > end) break
      this.#timers.delete(next)
      this.#now = next.at
      next.run()
    }
    this.#now = end
  }
}
