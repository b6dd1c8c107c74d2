/**
 * Decides when locks are polled: after each change of any lock, or by a timer if Consul refuses to
 * report changes.
 */
import { StoreRefused } from '../../errors/stores.ts'
import { CLOCK } from '../lead/clock.ts'
import { type AskStore, TOO_LARGE } from '../lead/requests.ts'
import { pathOfKey, queryOf } from './key-reads.ts'

/** Without its last slash, Consul lists only the folders `lead/` and `lead-writes/`, but watches all their keys. */
const PREFIX = 'folkmoot/lead'
/** An application can have its own keys beside those folders. */
const MAX_RESPONSE_CHARS = 4_096
/** The locks and writes of all applications trigger polls, so their rate is limited. */
const MIN_AVERAGE_INTERVAL_MS = 250
const MAX_BURST_POLLS = 8
const TIMER_INTERVAL_MS = 500

export class PollTrigger {
  readonly #ask: AskStore
  readonly #stop: AbortSignal
  #index = 0
  #canQuery = true
  #allowedAt = Number.NEGATIVE_INFINITY

  constructor(ask: AskStore, stop: AbortSignal) {
    this.#ask = ask
    this.#stop = stop
  }

  /** `interrupt` counts as a change. */
  async whenDue(interrupt: AbortSignal): Promise<void> {
    const now = CLOCK.now()
    const earliest = now - MAX_BURST_POLLS * MIN_AVERAGE_INTERVAL_MS
    this.#allowedAt = Math.max(this.#allowedAt, earliest) + MIN_AVERAGE_INTERVAL_MS
    if (this.#allowedAt > now) await CLOCK.sleep(this.#allowedAt - now, this.#stop)
    if (this.#canQuery && (await this.#waitForChange(interrupt))) return
    await CLOCK.sleep(TIMER_INTERVAL_MS, this.#stop)
  }

  /** Returns false if the query failed. The next poll then shows whether there is an outage. */
  async #waitForChange(interrupt: AbortSignal): Promise<boolean> {
    const { parameters, ...query } = queryOf(this.#index)
    const signal = query.waits ? interrupt : this.#stop
    try {
      const { body, index } = await this.#ask({
        ...query,
        method: 'GET',
        path: pathOfKey(PREFIX, ['keys', 'separator=/', ...parameters]),
        signal,
        maxChars: () => MAX_RESPONSE_CHARS,
      })
      this.#index = index
      // If a proxy removes the index, no query can block.
      this.#canQuery = body === undefined || (index > 0 && body !== TOO_LARGE)
      return this.#canQuery
    } catch (error) {
      if (error instanceof StoreRefused) this.#canQuery = false
      return signal.aborted
    }
  }
}
