/**
 * The results of calls that find their queue full. A loop that does not await its calls keeps each
 * result until it ends, and an error with its promises takes nearly as much memory as an accepted call.
 * So the refused calls of one synchronous run share one promise, and cause at most one warning.
 */

export class Refusals {
  readonly #byMethod = new Map<string, Promise<never>>()

  /** `refuse` returns a rejected promise. It is called for the first refusal of the run. */
  share(method: string, refuse: () => Promise<never>): Promise<never> {
    const shared = this.#byMethod.get(method)
    if (shared !== undefined) return shared
    const refusal = refuse()
    this.#byMethod.set(method, refusal)
    void Promise.resolve().then(() => this.#byMethod.delete(method))
    return refusal
  }
}
