/** The async context in which the application's handlers and listeners run. */
import { AsyncResource } from 'node:async_hooks'

const RESOURCE_TYPE = 'Folkmoot'

/** Calls a function in a captured async context, whatever the context of its caller is. */
export type RunInContext = <Result>(run: () => Result) => Result

/**
 * Captures the current context. Timers, sockets and batches serve many callers, and would otherwise
 * pass the `AsyncLocalStorage` stores of one caller to the handlers of another.
 */
export function captureContext(): RunInContext {
  const captured = new AsyncResource(RESOURCE_TYPE)
  // Before Node.js 24, `enterWith()` changes the current resource, so each call gets its own.
  const newResource = () => new AsyncResource(RESOURCE_TYPE)
  return (run) => captured.runInAsyncScope(newResource).runInAsyncScope(run)
}
