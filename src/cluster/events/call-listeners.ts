import { types } from 'node:util'
import { ownCopy } from '../../mail/payload.ts'
import type { RunInContext } from '../../util/async-context.ts'

/** What happens with the error of a listener. */
export interface ListenerFailures {
  threw(error: unknown): void
  rejected(error: unknown): void
}

/**
 * Calls listeners as `emitter.emit()` does, but continues after an error. Returns their return
 * values, with a resolved promise for each listener that threw. The last listener gets the event's
 * payload, and the others get copies.
 */
export function callEach(
  listeners: readonly unknown[],
  emitter: object,
  event: object,
  inContext: RunInContext,
  failures: ListenerFailures,
): unknown[] {
  const returned: unknown[] = []
  for (const [index, listener] of listeners.entries()) {
    if (typeof listener !== 'function') continue
    const own = index === listeners.length - 1 ? event : ownCopy(event)
    try {
      const result: unknown = inContext(() => Reflect.apply(listener, emitter, [own]))
      if (types.isPromise(result)) result.catch(failures.rejected)
      returned.push(result)
    } catch (error) {
      failures.threw(error)
      returned.push(Promise.resolve())
    }
  }
  return returned
}
