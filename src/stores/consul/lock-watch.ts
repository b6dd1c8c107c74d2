/**
 * Waits for the release of locks. Consul accepts 200 connections from all processes of a host together,
 * and a blocking query can watch only one key or one prefix. So:
 *
 * - A few keys get a query each.
 * - More keys share a listing of their common prefix, which the first few join when their queries end.
 * - If that listing consists mostly of other keys, the keys are polled after each change.
 * - If it is refused, only a query for each key shows a change. Too many such keys are polled by a timer.
 */
import type { AskStore } from '../lead/requests.ts'
import { type LockState, lockStateIn, queryOf, readKey } from './key-reads.ts'
import { LockListing } from './lock-listing.ts'
import { LockPoll } from './lock-poll.ts'

const MAX_KEY_QUERIES = 4
const MAX_UNLISTABLE_KEY_QUERIES = 128

export class LockWatch {
  readonly #ask: AskStore
  readonly #listing: LockListing
  readonly #poll: LockPoll
  #waitingCalls = 0

  constructor(ask: AskStore) {
    this.#ask = ask
    this.#listing = new LockListing(ask)
    this.#poll = new LockPoll(ask)
  }

  /** Resolves when a lock that was `held` appears to be free. */
  async whenFree(key: string, held: LockState, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    this.#waitingCalls += 1
    try {
      if ((await this.#watchKey(key, held, MAX_KEY_QUERIES, signal)) === 'free') return
      const listed = await this.#listing.whenFree(key, signal)
      if (listed === 'free') return
      const maxQueries = listed === 'refused' ? MAX_UNLISTABLE_KEY_QUERIES : 0
      if ((await this.#watchKey(key, held, maxQueries, signal)) === 'free') return
      await this.#poll.whenReleased(key, held.session, signal)
    } finally {
      this.#waitingCalls -= 1
    }
  }

  async #watchKey(
    key: string,
    held: LockState,
    maxQueries: number,
    signal: AbortSignal,
  ): Promise<'free' | 'too many'> {
    let { index } = held
    while (this.#waitingCalls <= maxQueries) {
      const answer = await readKey(this.#ask, key, { ...queryOf(index), signal })
      index = answer.index
      // There was no response. The next query does not block, so it can fail over.
      if (answer.body === undefined) continue
      // If a proxy removes the index, no query can block, and the candidate retries after a pause.
      if (lockStateIn(answer).session === '' || index === 0) return 'free'
    }
    return 'too many'
  }
}
