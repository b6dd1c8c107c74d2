/** Replaces the global timers and clocks, which presence uses, until the test ends. */
import type { TestContext } from 'node:test'

const realImmediate = setImmediate
export const START_MS = 1_000_000

class Timer {
  at = 0
  hasRef = true
  readonly run: () => void
  readonly refresh: () => void

  constructor(run: () => void, start: (timer: Timer) => void) {
    this.run = run
    this.refresh = () => start(this)
  }

  unref(): this {
    this.hasRef = false
    return this
  }
}

export class VirtualTime {
  now = 0
  /** How far the wall clock is ahead. */
  skewMs = 0
  /** Counts the timers that have run, each of which stands for an event loop iteration. */
  turns = 0
  readonly timers = new Set<Timer>()

  constructor(t: TestContext) {
    const replace = (target: object, name: string, value: unknown): void => {
      const before = Object.getOwnPropertyDescriptor(target, name)
      Object.defineProperty(target, name, { value, configurable: true, writable: true })
      t.after(
        () =>
          void (before ? Object.defineProperty(target, name, before) : Reflect.deleteProperty(target, name)),
      )
    }
    replace(globalThis, 'setImmediate', (run: () => void) => this.after(0, run))
    replace(globalThis, 'setTimeout', (run: () => void, ms: number) => this.after(Math.max(1, ms), run))
    replace(globalThis, 'setInterval', (run: () => void, ms: number) => {
      const timer: Timer = this.after(ms, () => {
        timer.refresh()
        run()
      })
      return timer
    })
    for (const name of ['clearTimeout', 'clearInterval'])
      replace(globalThis, name, (timer: Timer) => this.timers.delete(timer))
    replace(Date, 'now', () => START_MS + this.now + this.skewMs)
    replace(performance, 'now', () => this.now)
  }

  after(ms: number, run: () => void): Timer {
    const timer = new Timer(run, (one) => {
      one.at = this.now + ms
      this.timers.delete(one)
      this.timers.add(one)
    })
    timer.refresh()
    return timer
  }

  /** Runs the timers that become due. It stops early when `isDone` returns true. */
  async advance(ms: number, isDone = (): boolean => false): Promise<void> {
    const until = this.now + ms
    for (let turn = 0; ; turn++) {
      if (turn === 100_000) throw new Error('the timers never end')
      await new Promise((resolve) => realImmediate(resolve))
      if (isDone()) return
      let next: Timer | undefined
      for (const timer of this.timers)
        if (timer.at <= until && timer.at < (next?.at ?? Infinity)) next = timer
      if (next === undefined) break
      this.timers.delete(next)
      this.now = next.at
      this.turns += 1
      next.run()
    }
    this.now = until
  }

  advanceTo(ms: number): Promise<void> {
    return this.advance(ms - this.now)
  }

  async settled<Value>(promise: Promise<Value>, withinMs = 100): Promise<Value> {
    let isSettled = false
    const mark = (): void => {
      isSettled = true
    }
    promise.then(mark, mark)
    await this.advance(withinMs, () => isSettled)
    if (!isSettled) throw new Error(`the promise is pending after ${withinMs} ms`)
    return promise
  }
}
