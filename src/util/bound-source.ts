/** A stream that is read in the async context of the handler that has returned it. */
import { captureContext } from './async-context.ts'
import { isAsyncIterable, openSource, type Source } from './async-iterable.ts'
import { isThenable } from './thenable.ts'

/** The body of a generator would otherwise run in the context of its reader. */
export class BoundSource implements Source {
  /** Called once, when the stream has ended, has failed or is closed. */
  onEnd: ((end: { readonly error?: unknown }) => void) | undefined
  readonly #inContext = captureContext()
  readonly #source: Source

  constructor(iterable: AsyncIterable<unknown>) {
    this.#source = openSource(iterable)
  }

  next(): Promise<IteratorResult<unknown>> {
    return this.#inContext(() => this.#step('next'))
  }

  return(): Promise<IteratorResult<unknown>> {
    return this.#inContext(() => this.#step('return'))
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async #step(method: 'next' | 'return'): Promise<IteratorResult<unknown>> {
    try {
      const result = await this.#source[method]()
      if (result.done) this.#end({})
      return result
    } catch (error) {
      this.#end({ error })
      throw error
    }
  }

  #end(end: { readonly error?: unknown }): void {
    const { onEnd } = this
    this.onEnd = undefined
    onEnd?.(end)
  }
}

/** Replaces an async iterable in a handler's result by one that is read in the current context. */
export function bindStream(result: unknown): unknown {
  if (isThenable(result)) return Promise.resolve(result).then(bindStream)
  return isAsyncIterable(result) ? new BoundSource(result) : result
}
