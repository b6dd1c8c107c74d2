export interface Deferred<Value> {
  readonly promise: Promise<Value>
  readonly resolve: (value: Value) => void
  readonly reject: (error: unknown) => void
}

/**
 * Like `Promise.withResolvers()`, which Node.js 20 lacks, except that a rejection is never reported
 * as unhandled: the code that awaits the promise may come later, or not at all.
 */
export function deferred<Value = void>(): Deferred<Value> {
  let resolve: Deferred<Value>['resolve'] = () => undefined
  let reject: Deferred<Value>['reject'] = () => undefined
  const promise = new Promise<Value>((onValue, onError) => {
    resolve = onValue
    reject = onError
  })
  promise.catch(() => undefined)
  return { promise, resolve, reject }
}

/** Like `Promise.reject()`, but never reported as unhandled. */
export function rejected(error: unknown): Promise<never> {
  const { promise, reject } = deferred<never>()
  reject(error)
  return promise
}
