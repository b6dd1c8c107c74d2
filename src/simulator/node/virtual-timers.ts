/**
 * The timers of Node in virtual time. Each belongs to the main thread whose code has started it. It
 * waits while the thread is held, and is dropped at its end.
 */

import type { Schedule } from '../schedule.ts'
import type { SimulatedMainThread } from './main-thread.ts'

/** As in Node, any other delay counts as 1 ms. */
const MIN_DELAY_MS = 1
const MAX_DELAY_MS = 2 ** 31 - 1

/**
 * The object that `setTimeout` returns, with the methods of Node's. It never keeps a
 * process running.
 */
export class VirtualTimer {
  readonly number: number
  readonly #start: (timer: VirtualTimer) => void
  /** Counts the starts, so that a stopped or restarted timer does not fire for an earlier start. */
  turn = 0
  #hasRef = true

  constructor(number: number, start: (timer: VirtualTimer) => void) {
    this.number = number
    this.#start = start
  }

  /** Starts the timer again with its full delay. */
  refresh(): this {
    this.#start(this)
    return this
  }

  ref(): this {
    this.#hasRef = true
    return this
  }

  unref(): this {
    this.#hasRef = false
    return this
  }

  hasRef(): boolean {
    return this.#hasRef
  }

  close(): this {
    this.turn += 1
    return this
  }

  [Symbol.toPrimitive](): number {
    return this.number
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

export class VirtualTimers {
  readonly #schedule: Schedule
  /**
   * Timers by number, since a number is enough to stop one. Timers that have fired for the
   * last time are removed.
   */
  readonly #running = new Map<number, VirtualTimer>()
  #last = 0

  constructor(schedule: Schedule) {
    this.#schedule = schedule
  }

  /** Runs a task after a delay in milliseconds, once or repeatedly. */
  start(thread: SimulatedMainThread, how: 'once' | 'again', delay: number, task: () => void): VirtualTimer {
    const after = delay >= MIN_DELAY_MS && delay <= MAX_DELAY_MS ? Math.floor(delay) : MIN_DELAY_MS
    return this.#make((timer) => this.#plan(timer, thread, after, how, task))
  }

  /** Runs a task in the next turn of the event loop. */
  next(thread: SimulatedMainThread, task: () => void): VirtualTimer {
    return this.#make((timer) => this.#plan(timer, thread, 0, 'once', task))
  }

  /** Stops a timer, given as an object or by its number. Other values are ignored. */
  stop(handle: unknown): void {
    const number = Number(typeof handle === 'object' && handle !== null ? Object(handle).number : handle)
    this.#running.get(number)?.close()
    this.#running.delete(number)
  }

  #make(start: (timer: VirtualTimer) => void): VirtualTimer {
    this.#last += 1
    const timer = new VirtualTimer(this.#last, start)
    start(timer)
    return timer
  }

  #plan(
    timer: VirtualTimer,
    thread: SimulatedMainThread,
    after: number,
    how: 'once' | 'again',
    task: () => void,
  ): void {
    timer.turn += 1
    const { turn } = timer
    this.#running.set(timer.number, timer)
    this.#schedule.at(this.#schedule.now + after, () => {
      if (timer.turn !== turn) return
      // The timer would keep a killed process in memory.
      if (thread.isOver) this.#running.delete(timer.number)
      thread.run(() => {
        // The timer may have been stopped while the thread was held.
        if (timer.turn !== turn) return
        if (how === 'again') this.#plan(timer, thread, after, how, task)
        else this.#running.delete(timer.number)
        task()
      })
    })
  }
}
