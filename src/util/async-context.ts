/** The async context in which the application's handlers and listeners run. */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'

const RESOURCE_TYPE = 'Folkmoot'

/** Calls a function in a captured async context, whatever the context of its caller is. */
export type RunInContext = <Args extends unknown[], Result>(
  run: (...args: Args) => Result,
  ...args: Args
) => Result

/**
 * Captures the current context. Timers, sockets and batches serve many callers, and would otherwise
 * pass the `AsyncLocalStorage` stores of one caller to the handlers of another.
 */
export function captureContext(): RunInContext {
  const captured = new AsyncResource(RESOURCE_TYPE)
  if (restoresStores()) return (run, ...args) => captured.runInAsyncScope(run, undefined, ...args)
  // `enterWith()` would change the captured resource, so each call gets its own.
  const newResource = () => new AsyncResource(RESOURCE_TYPE)
  return (run, ...args) => captured.runInAsyncScope(newResource).runInAsyncScope(run, undefined, ...args)
}

/** Whether `enterWith()` ends with its scope, as it does by default from Node.js 24 on. */
function restoresStores(): boolean {
  // This method marks the older implementation, in which a trial would slow down all promises.
  if ('_propagate' in AsyncLocalStorage.prototype) return false
  const storage = new AsyncLocalStorage<boolean>()
  const resource = new AsyncResource(RESOURCE_TYPE)
  resource.runInAsyncScope(() => storage.enterWith(true))
  return resource.runInAsyncScope(() => storage.getStore()) === undefined
}
