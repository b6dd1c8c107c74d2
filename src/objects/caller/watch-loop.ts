/** One loop over a watch. It holds only the latest result, so a slow loop skips results and costs nothing. */
import { DONE, type Source } from '../../util/async-iterable.ts'
import { type Deferred, deferred } from '../../util/deferred.ts'
import { decode } from '../values/decoding.ts'

export class WatchLoop implements Source {
  readonly #join: (loop: WatchLoop) => () => void
  #leave: (() => void) | undefined
  /** Encoded, so that each loop gets a copy of its own. */
  #latest: string | undefined
  #shown: string | undefined
  #hasEnded = false
  #failure: { readonly error: unknown } | undefined
  #changed: Deferred<void> | undefined

  /** `join` is called at the first read. It can throw, and returns a function that undoes it. */
  constructor(join: (loop: WatchLoop) => () => void) {
    this.#join = join
  }

  async next(): Promise<IteratorResult<unknown>> {
    if (!this.#hasEnded) this.#leave ??= this.#join(this)
    while (!this.#hasEnded && this.#latest === this.#shown) {
      this.#changed ??= deferred()
      await this.#changed.promise
    }
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure.error
    if (this.#latest === undefined) return DONE
    this.#shown = this.#latest
    return { done: false, value: decode(this.#latest) }
  }

  async return(): Promise<IteratorResult<unknown>> {
    this.end()
    return DONE
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  show(result: string): void {
    this.#latest = result
    this.#wake()
  }

  fail(error: unknown): void {
    if (!this.#hasEnded) this.#failure = { error }
    this.end()
  }

  end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#latest = undefined
    this.#leave?.()
    this.#wake()
  }

  #wake(): void {
    this.#changed?.resolve()
    this.#changed = undefined
  }
}
