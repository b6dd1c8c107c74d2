/** The loops in this process with the same key, method and arguments. They share each read. */
import type { Clock } from '../../cluster/messaging/object-hooks.ts'
import { RequestFailed } from '../../errors/links.ts'
import type { Reply, ReplyStream } from '../../links/types.ts'
import { backoffDelay, withJitter } from '../../util/backoff.ts'
import { NEWER_CODE, STALE_CODE } from '../errors.ts'
import { WATCH_REFRESH_MS } from '../protocol.ts'
import { ownErrorOf, textOf } from './stubs.ts'
import type { WatchLoop } from './watch-loop.ts'

const RETRY_MS = { min: 20, max: 2_000 } as const

/** `last`: the result of the previous read. */
type Read = (signal: AbortSignal, id: string, last: string | undefined) => Promise<Reply | ReplyStream>

let readCount = 0

export class SharedRead {
  readonly #clock: Clock
  readonly #read: Read
  readonly #loops = new Set<WatchLoop>()
  /** They have had no result. Their first comes from a read that began after them, so it has their own writes. */
  readonly #newcomers = new Set<WatchLoop>()
  #controller = new AbortController()
  #result: string | undefined
  /** That of the last read. A result of an earlier one could be older than what was shown. */
  #readId = ''
  /** The member that owes the update. */
  #holder: string | undefined
  #state: 'waiting' | 'reading' | 'outdated' | 'pausing' | 'ended' = 'waiting'
  #failures = 0
  #cancelTimer: (() => void) | undefined

  constructor(clock: Clock, read: Read) {
    this.#clock = clock
    this.#read = read
  }

  get hasEnded(): boolean {
    return this.#state === 'ended'
  }

  add(loop: WatchLoop): void {
    this.#newcomers.add(loop)
    this.refresh()
  }

  /** It ends with its last loop. */
  delete(loop: WatchLoop): void {
    this.#newcomers.delete(loop)
    this.#loops.delete(loop)
    if (this.#newcomers.size + this.#loops.size > 0) return
    const isReading = this.#state === 'reading' || this.#state === 'outdated'
    this.#state = 'ended'
    this.#cancelTimer?.()
    if (isReading) this.#controller.abort()
  }

  /** The result may have changed. */
  refresh(): void {
    if (this.#state === 'reading') this.#state = 'outdated'
    else if (this.#state === 'waiting') void this.#readOnce()
  }

  /** The holder has repeated a read. Returns whether its further results are wanted. */
  onPushed(readId: string, result: string): boolean {
    if (readId !== this.#readId) return false
    // The response to that read is still on its way, or was an error.
    if (this.#state !== 'waiting') {
      this.refresh()
      return false
    }
    this.#show(result)
    return true
  }

  /** A process of this member will send no update. If it is silent, it will not respond to a read either. */
  onHolderLost(name: string, isSilent: boolean): void {
    const isReading = this.#state === 'reading' || this.#state === 'outdated'
    if (isReading || this.#holder === name) this.refresh()
    if (!isReading || !isSilent) return
    this.#controller.abort()
    this.#controller = new AbortController()
  }

  async #readOnce(): Promise<void> {
    const admitted = [...this.#newcomers]
    const { signal } = this.#controller
    this.#cancelTimer?.()
    this.#state = 'reading'
    this.#readId = String(++readCount)
    try {
      this.#onResult(await this.#read(signal, this.#readId, this.#result), admitted)
    } catch (failure) {
      if (!signal.aborted) return this.#onFailure(failure, admitted)
    }
    this.#afterRead()
  }

  #afterRead(): void {
    if (this.#state === 'outdated') void this.#readOnce()
    else this.#wait('waiting', WATCH_REFRESH_MS)
  }

  #wait(state: 'waiting' | 'pausing', milliseconds: number): void {
    if (this.hasEnded) return
    this.#state = state
    this.#cancelTimer = this.#clock.idleTimer(milliseconds, () => void this.#readOnce())
  }

  #show(result: string): void {
    if (result !== this.#result) for (const loop of this.#loops) loop.show(result)
    this.#result = result
  }

  #onResult(reply: Reply | ReplyStream, admitted: readonly WatchLoop[]): void {
    const result = textOf(reply)
    this.#show(result)
    this.#holder = reply.from
    this.#failures = 0
    for (const loop of admitted) {
      if (!this.#newcomers.delete(loop)) continue
      this.#loops.add(loop)
      loop.show(result)
    }
  }

  #onFailure(failure: unknown, admitted: readonly WatchLoop[]): void {
    const error = ownErrorOf(failure) ?? failure
    const isOfCall = error instanceof RequestFailed
    // A first result fails like a call, except that a read is safe to repeat.
    const isRepeatable = isOfCall && (error.reason === 'broken' || error.cause?.code === STALE_CODE)
    // Only a deploy mends a state that is newer than its holder.
    if (!isOfCall || error.cause?.code === NEWER_CODE) for (const loop of this.#loops) loop.fail(error)
    if (!isRepeatable) for (const loop of admitted) loop.fail(error)
    this.#wait(
      'pausing',
      withJitter(backoffDelay(this.#failures++, RETRY_MS.min, RETRY_MS.max), Math.random()),
    )
  }
}
