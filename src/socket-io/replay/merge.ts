/**
 * Orders the fetched operations of all senders by their times. One server may have taken a user out of a
 * room seconds before another one wrote to it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Decoded } from '../codec.ts'
import type { Peer } from '../protocol.ts'
import type { SentTime } from './sent-operations.ts'

/** How long fetched operations wait for those of other senders. One that has started meanwhile takes over 1 s. */
const MAX_WAIT_MS = 2_000

export interface Fetched {
  readonly from: Peer
  readonly decoded: Decoded
  readonly time: SentTime
}

export interface MergeContext {
  readonly signal: AbortSignal
  run(from: Peer, decoded: Decoded, time: SentTime): void
  onListenerError(error: unknown): void
}

export class Merge {
  readonly #context: MergeContext
  /** At most one response of each sender, whose next fetch waits for this one. */
  readonly #waiting: (readonly Fetched[])[] = []
  #round: Promise<void> | undefined

  constructor(context: MergeContext) {
    this.#context = context
  }

  /** Takes the operations of one sender, oldest first. Resolves when they have run, or at the close. */
  async add(operations: readonly Fetched[]): Promise<void> {
    if (operations.length === 0) return
    this.#waiting.push(operations)
    // A link that has only broken for a moment is not held up for longer than that.
    this.#round ??= this.#runAfter(Math.min(MAX_WAIT_MS, performance.now() - operations[0].time.at))
    await this.#round
  }

  async #runAfter(waitMs: number): Promise<void> {
    const { signal, run, onListenerError } = this.#context
    await sleep(waitMs, undefined, { signal, ref: false }).catch(() => undefined)
    this.#round = undefined
    const operations = this.#waiting.splice(0).flat()
    if (signal.aborted) return
    for (const { from, decoded, time } of operations.sort((a, b) => a.time.at - b.time.at)) {
      try {
        run(from, decoded, time)
      } catch (error) {
        onListenerError(error)
      }
    }
  }
}
