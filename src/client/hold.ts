/**
 * Whether a client keeps the process running: while a call waits for the agent, somebody waits
 * for the next event, or there are listeners. A program that has nothing else to do then ends
 * without `shutdown()`.
 */

import { clearImmediate, clearTimeout, setImmediate, setTimeout } from '../../workers/runtime/timers.ts'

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
   * Calls back once, after this many milliseconds. The returned function cancels it. What has
   * arrived by then is read first: a program that was busy for long has not read the answers yet,
   * and they are not late.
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
