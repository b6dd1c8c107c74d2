/** A streamed response whose parts are validated as they are read. */
import type { Reply, ReplyStream } from '../links/types.ts'
import { DONE } from '../util/async-iterable.ts'

/** If `validate` throws, the stream is closed, and this and all later reads reject. */
export function validatedStream<Part>(
  parts: ReplyStream,
  validate: (part: Reply) => Part | Promise<Part>,
): ReplyStream<Part> {
  const read = async (): Promise<IteratorResult<Part>> => {
    const next = await parts.next()
    try {
      return next.done ? DONE : { done: false, value: await validate(next.value) }
    } catch (error) {
      await parts.return()
      throw error
    }
  }
  // Concurrent reads keep the order of the parts.
  let last: Promise<IteratorResult<Part>> | undefined
  const validated: ReplyStream<Part> = {
    from: parts.from,
    next: () => {
      last = last?.then(read) ?? read()
      return last
    },
    return: () => parts.return().then(() => DONE),
    [Symbol.asyncIterator]: () => validated,
    [Symbol.asyncDispose]: () => {
      // A pending read rejects now, and the block that has ended no longer awaits it.
      last?.catch(() => undefined)
      return parts[Symbol.asyncDispose]()
    },
  }
  return validated
}
