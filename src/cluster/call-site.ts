/**
 * The application's call site, for errors that occur later. A call that returns a promise needs
 * none: V8 includes the awaiting line, as long as every function in between is async.
 */
export class CallSite {
  /** Its text is only written when it is read. */
  readonly #at: { stack?: string } = {}

  /** `call` is the function that the application called. It is omitted from the stack. */
  constructor(call: (...args: never[]) => unknown) {
    Error.captureStackTrace(this.#at, call)
  }

  /** Adds the line to the stack of an error. */
  addTo(error: unknown): void {
    const [, ...lines] = this.#at.stack?.split('\n') ?? []
    if (error instanceof Error && lines.length > 0) error.stack = [error.stack, ...lines].join('\n')
  }
}
