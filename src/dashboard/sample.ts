/** A value that is read again and again while the page has readers. */
import { isDeepStrictEqual } from 'node:util'

/** A value is dropped if the next one is overdue by this much. */
const MAX_DELAY_MS = 5_000

export class Sample<Value> {
  /** Undefined unless it is current. An equal value stays the same object. */
  value: Value | undefined
  readonly #read: () => Value | Promise<Value>
  readonly #intervalMsOf: (value: Value) => number
  #dueAt = Number.NEGATIVE_INFINITY
  #reading: Promise<void> | undefined

  constructor(read: () => Value | Promise<Value>, intervalMsOf: (value: Value) => number) {
    this.#read = read
    this.#intervalMsOf = intervalMsOf
  }

  /** Reads the value if it is due, and no reading is under way. `now` is a monotonic clock. */
  async refresh(now: number): Promise<void> {
    if (now > this.#dueAt + MAX_DELAY_MS) this.value = undefined
    if (now < this.#dueAt) return
    this.#reading ??= this.#readOnce(now).finally(() => {
      this.#reading = undefined
    })
    await this.#reading
  }

  async #readOnce(now: number): Promise<void> {
    try {
      const value = await this.#read()
      if (!isDeepStrictEqual(value, this.value)) this.value = value
      this.#dueAt = now + this.#intervalMsOf(value)
    } catch {
      // A call of the cluster rejects while the actors restart, and after the shutdown.
      this.value = undefined
    }
  }
}
