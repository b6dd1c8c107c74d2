/**
 * Whether a client keeps the process alive: while a call is in flight, a reader awaits the next
 * event, or there are listeners. An application with nothing else to do then exits without
 * `shutdown()`.
 */

import { clearImmediate, clearTimeout, setImmediate, setTimeout } from '../system/timers.ts'

/** A socket or a timer. */
interface Handle {
  ref(): unknown
  unref(): unknown
}

export class Hold {
  readonly #handles = new Set<Handle>()
  #reasons = 0

  /** One more reason to keep the process running, or one less. */
  readonly change = (isReason: boolean): void => {
    const didHold = this.#reasons > 0
    this.#reasons += isReason ? 1 : -1
    if (didHold === this.#reasons > 0) return
    for (const handle of this.#handles) this.#apply(handle)
  }

  add(handle: Handle): void {
    this.#handles.add(handle)
    this.#apply(handle)
  }

  delete(handle: Handle): void {
    this.#handles.delete(handle)
  }

  #apply(handle: Handle): void {
    if (this.#reasons > 0) handle.ref()
    else handle.unref()
  }

  /**
   * Calls back once after `ms` milliseconds, and returns a function that cancels it. Pending input
   * is read first: responses that arrived while the application was busy are not late.
   */
  readonly schedule = (ms: number, run: () => void): (() => void) => {
    let immediate: NodeJS.Immediate | undefined
    const timer = setTimeout(() => {
      this.delete(timer)
      immediate = setImmediate(run)
    }, ms)
    this.add(timer)
    return () => {
      clearTimeout(timer)
      clearImmediate(immediate)
      this.delete(timer)
    }
  }
}
