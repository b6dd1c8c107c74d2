/** Replaces the clocks and timers of the stores for one test. Time passes only when the test says so. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { BACKGROUND_CLOCK, CLOCK, TIMERS } from '../../../src/stores/lead/clock.ts'
import type { Clock } from '../../../src/stores/lead/lock.ts'
import { onAbort } from '../../../src/util/abort-signals.ts'

/** Not 0, where the sum of two times would equal their difference. */
const START_MS = 1_000_000
const MAX_WAIT_MS = 300_000

export class VirtualTime implements Clock {
  /** Milliseconds since the start of the test. */
  elapsed = 0
  readonly #timers = new Set<{ at: number; run(): void }>()

  constructor(t: TestContext) {
    const { now, sleep, start } = this
    const replace = (target: object, functions: object) => {
      const original = { ...target }
      Object.assign(target, functions)
      t.after(() => void Object.assign(target, original))
    }
    replace(CLOCK, { now, sleep })
    replace(BACKGROUND_CLOCK, { now, sleep })
    replace(TIMERS, { now, start })
  }

  get timerCount(): number {
    return this.#timers.size
  }

  readonly now = (): number => START_MS + this.elapsed

  readonly start = (milliseconds: number, run: () => void): (() => void) => {
    // Node.js does the same with a delay that is out of range.
    const delay = milliseconds >= 1 && milliseconds < 2 ** 31 ? Math.ceil(milliseconds) : 1
    const timer = { at: this.elapsed + delay, run }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  readonly sleep = (milliseconds: number, signal?: AbortSignal): Promise<void> =>
    new Promise((resolve, reject) => {
      const abort = () => {
        cancelTimer()
        reject(new DOMException('the sleep was aborted', 'AbortError'))
      }
      const cancelAbort = signal && onAbort(signal, abort)
      const cancelTimer = this.start(milliseconds, () => {
        cancelAbort?.()
        resolve()
      })
      if (signal?.aborted) abort()
    })

  async advance(milliseconds: number): Promise<void> {
    const endsAt = this.elapsed + milliseconds
    do await nextTurn()
    while (this.#fireNext(endsAt))
    this.elapsed = endsAt
  }

  async until(condition: () => boolean): Promise<void> {
    const endsAt = this.elapsed + MAX_WAIT_MS
    do await nextTurn()
    while (!condition() && this.#fireNext(endsAt))
    assert.ok(condition(), `never: ${condition}`)
  }

  /** Lets time pass until the promise settles. */
  async settled<Value>(promise: Promise<Value>): Promise<Value> {
    const outcome = outcomeOf(promise)
    await this.until(() => outcome.state !== 'pending')
    return promise
  }

  #fireNext(endsAt: number): boolean {
    let first: { at: number; run(): void } | undefined
    for (const timer of this.#timers) if (first === undefined || timer.at < first.at) first = timer
    if (first === undefined || first.at > endsAt) return false
    this.#timers.delete(first)
    this.elapsed = Math.max(this.elapsed, first.at)
    first.run()
    return true
  }
}

export interface Outcome {
  state: 'pending' | 'resolved' | 'rejected'
  /** The value or the error. */
  result?: unknown
}

export function outcomeOf(promise: Promise<unknown>): Outcome {
  const outcome: Outcome = { state: 'pending' }
  promise.then(
    (result) => Object.assign(outcome, { state: 'resolved', result }),
    (result) => Object.assign(outcome, { state: 'rejected', result }),
  )
  return outcome
}
