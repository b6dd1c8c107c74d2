/** The async iterables that handlers return for a streamed response. */

export interface Source extends AsyncIterableIterator<unknown> {
  return(): Promise<IteratorResult<unknown>>
}

export const DONE: IteratorReturnResult<undefined> = Object.freeze({ done: true, value: undefined })

export function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value
}

/** A page of results can be iterable and still have a JSON form, in which it is an ordinary response. */
export function isOnlyIterable(value: unknown): value is AsyncIterable<unknown> {
  if (!isAsyncIterable(value) || 'toJSON' in value || Array.isArray(value)) return false
  const isInstance = Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) !== null
  return isInstance || typeof Reflect.get(value, 'next') === 'function' || Object.keys(value).length === 0
}

/**
 * Iterates so that `return()` takes effect at once. The iterators of Node.js streams and web streams
 * would first wait for a pending read, which may never end.
 */
export function openSource(iterable: AsyncIterable<unknown>): Source {
  if (isWebStream(iterable)) {
    const reader = iterable.getReader()
    return sourceOf(
      () => reader.read().then((read) => (read.done ? DONE : read)),
      () => reader.cancel(),
    )
  }
  const iterator = iterable[Symbol.asyncIterator]()
  const close = (): unknown => {
    // A stream that was never read has no listener, so a late error would end the process.
    if (isNodeStream(iterable)) iterable.on('error', () => undefined).destroy()
    return iterator.return?.()
  }
  return sourceOf(() => iterator.next(), close)
}

/** Unlike a generator, the result closes its source even before the first read, and during one. */
export function mapSource(iterable: AsyncIterable<unknown>, map: (item: unknown) => unknown): Source {
  const source = openSource(iterable)
  const next = async (): Promise<IteratorResult<unknown>> => {
    const { done, value } = await source.next()
    return done ? DONE : { done: false, value: await map(value) }
  }
  return sourceOf(next, () => source.return())
}

function sourceOf(next: () => Promise<IteratorResult<unknown>>, close: () => unknown): Source {
  const source: Source = {
    next,
    return: async () => {
      await close()
      return DONE
    },
    [Symbol.asyncIterator]: () => source,
  }
  return source
}

interface NodeStream {
  on(event: 'error', listener: () => void): NodeStream
  destroy(): void
}

function isNodeStream(value: object): value is NodeStream {
  return 'destroy' in value && 'on' in value && 'pipe' in value
}

function isWebStream(value: object): value is ReadableStream<unknown> {
  return 'getReader' in value
}
