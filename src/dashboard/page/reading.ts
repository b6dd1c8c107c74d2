/**
 * What the page knows of one piece of data, such as the members or the jobs. Every piece is a
 * reading, so none can pass for current after a request has failed or is overdue.
 */
import { batch, computed, type ReadonlySignal, signal } from '@preact/signals'
import type { Failure } from './failure.ts'

/** An `old` reading still has its last value. A `failed` one has never had a value. */
export type ReadingState = 'loading' | 'current' | 'old' | 'failed'

/** A value is old if the next one is overdue by this much. */
const MAX_DELAY_MS = 5_000

export class Reading<Value> {
  readonly state = computed(() => this.#state())
  /** The time in milliseconds since 1970. */
  readonly #clock: ReadonlySignal<number>
  readonly #value = signal<Value | undefined>(undefined)
  readonly #times = signal({ receivedAt: 0, dueAt: 0 })
  readonly #failure = signal<Failure | undefined>(undefined)

  constructor(clock: ReadonlySignal<number>) {
    this.#clock = clock
  }

  get value(): Value | undefined {
    return this.#value.value
  }

  /** Why the last attempt has failed; undefined after a success. */
  get failure(): Failure | undefined {
    return this.#failure.value
  }

  get ageMs(): number {
    return this.#clock.value - this.#times.value.receivedAt
  }

  /** The next value is expected `intervalMs` after `now`. */
  receive(value: Value, now: number, intervalMs: number): void {
    batch(() => {
      this.#value.value = value
      this.#times.value = { receivedAt: now, dueAt: now + intervalMs }
      this.#failure.value = undefined
    })
  }

  fail(failure: Failure): void {
    this.#failure.value = failure
  }

  /** Forgets a failure whose cause has been removed. */
  retry(): void {
    this.#failure.value = undefined
  }

  #state(): ReadingState {
    if (this.value === undefined) return this.failure === undefined ? 'loading' : 'failed'
    const isOverdue = this.#clock.value > this.#times.value.dueAt + MAX_DELAY_MS
    return isOverdue || this.failure !== undefined ? 'old' : 'current'
  }
}
