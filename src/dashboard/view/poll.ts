/** A reading that requests its value again and again, while the page is visible. */
import { computed, effect, signal, untracked } from '@preact/signals'
import { failureOf } from '../page/failure.ts'
import { Reading } from '../page/reading.ts'
import { clock, isVisible } from './clock.ts'
import { barrier, feed } from './feed.ts'
import { RETRY_DELAY_MS, request, sleep } from './request.ts'

const DEFAULT_INTERVAL_MS = 2_000

/** The first response to the stream shows whether the page needs a token. */
const shouldPoll = computed(
  () => isVisible.value && feed.state.value !== 'loading' && barrier.value === undefined,
)

export class Poll<Value> extends Reading<Value> {
  readonly stop: () => void
  readonly #path: string
  readonly #intervalMsOf: (value: Value) => number
  readonly #refreshes = signal(0)

  constructor(path: string, intervalMsOf: (value: Value) => number = () => DEFAULT_INTERVAL_MS) {
    super(clock)
    this.#path = path
    this.#intervalMsOf = intervalMsOf
    this.stop = effect(() => {
      this.#refreshes.value
      if (!shouldPoll.value) return undefined
      const run = new AbortController()
      void untracked(() => this.#run(run.signal))
      return () => run.abort()
    })
  }

  /** Replaces the request that is under way or scheduled by an immediate one. */
  refresh(): void {
    this.#refreshes.value += 1
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      let delayMs = RETRY_DELAY_MS
      try {
        const value: Value = JSON.parse(await request(this.#path, { signal }))
        delayMs = this.#intervalMsOf(value)
        this.receive(value, Date.now(), delayMs)
      } catch (error) {
        if (!signal.aborted) this.fail(failureOf(error))
      }
      await sleep(delayMs)
    }
  }
}
