/**
 * The promise of a call that is often made without `await`, such as `userEvent()` in a listener or
 * `leave()` in a signal handler. An unhandled rejection would crash the process, so this promise
 * reports it instead. Code that awaits it sees the rejection as usual.
 */
import type { Logger } from '../options/options.ts'
import { messageOf } from '../util/error-text.ts'
import type { MainThread } from './environment.ts'

class IgnorablePromise<Value> extends Promise<Value> {
  #isAwaited = false

  /** The result of `then` is a plain promise, whose rejection must be handled as usual. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise
  }

  /** `onIgnored` gets the error of a rejection that no code waits for one turn later. */
  static of<Value>(
    promise: Promise<Value>,
    defer: (run: () => void) => void,
    onIgnored: (error: unknown) => void,
  ): IgnorablePromise<Value> {
    const ignorable: IgnorablePromise<Value> = new IgnorablePromise<Value>((resolve, reject) => {
      // An error's stack includes the awaiting line only while the promise has no other callback,
      // so this one is attached just before it rejects.
      promise.then(resolve, (error: unknown) => {
        ignorable.#ignoreRejection()
        reject(error)
        defer(() => {
          if (!ignorable.#isAwaited) onIgnored(error)
        })
      })
    })
    return ignorable
  }

  // biome-ignore lint/suspicious/noThenProperty: `await` and `catch` call it, which shows that code waits
  override then<Result = Value, Failure = never>(
    onFulfilled?: ((value: Value) => Result | PromiseLike<Result>) | null,
    onRejected?: ((reason: unknown) => Failure | PromiseLike<Failure>) | null,
  ): Promise<Result | Failure> {
    this.#isAwaited = true
    return super.then(onFulfilled, onRejected)
  }

  #ignoreRejection(): void {
    super.then(undefined, () => undefined)
  }
}

/**
 * The promise of a call, which the application may ignore: then a failure is reported, and does
 * not end the process.
 */
export function ignorablePromise<Value>(
  call: string,
  promise: Promise<Value>,
  mainThread: Pick<MainThread, 'defer' | 'warn'>,
  logger: Logger | undefined,
): Promise<Value> {
  return IgnorablePromise.of(
    promise,
    (run) => mainThread.defer(run),
    (error) => mainThread.warn(error, `${call} failed and was not awaited: ${messageOf(error)}`, logger),
  )
}
