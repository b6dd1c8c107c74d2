/**
 * Limits the requests that are in flight, and so the connections to a store. The timeout of a request
 * starts when it gets its slot, so a burst is slow but does not fail.
 */
import { StoreUnavailable } from '../../errors/stores.ts'
import { performance } from '../../system/timers.ts'

interface Waiter {
  readonly overdueAt: number
  resolve(): void
  reject(error: unknown): void
}

export class RequestSlots {
  /** At most a renewal and a write for each `lead()` call, and a few others. */
  readonly #waiting = new Set<Waiter>()
  #freeSlots: number

  constructor(count: number) {
    this.#freeSlots = count
  }

  /** Calls `send` when a slot is free. During an outage, it rejects after about `timeoutMs` instead. */
  async run<Value>(timeoutMs: number, send: () => Promise<Value>): Promise<Value> {
    if (this.#freeSlots > 0) this.#freeSlots -= 1
    else {
      const overdueAt = performance.now() + timeoutMs
      await new Promise<void>((resolve, reject) => this.#waiting.add({ overdueAt, resolve, reject }))
    }
    try {
      return await send()
    } catch (error) {
      if (error instanceof StoreUnavailable) this.#rejectOverdue(error)
      throw error
    } finally {
      this.#release()
    }
  }

  #release(): void {
    const [next] = this.#waiting
    if (this.#waiting.delete(next)) next.resolve()
    else this.#freeSlots += 1
  }

  #rejectOverdue(error: StoreUnavailable): void {
    const now = performance.now()
    for (const waiter of this.#waiting)
      if (waiter.overdueAt <= now && this.#waiting.delete(waiter)) waiter.reject(error)
  }
}
