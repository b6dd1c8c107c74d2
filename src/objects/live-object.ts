/** One object of the application, from its `open` to its `close`: its calls, its streams and its signal. */
import { InvalidArgument } from '../errors/errors.ts'
import { LinkPayload } from '../links/frames/link-payload.ts'
import type { Message } from '../links/types.ts'
import { encodeSendable } from '../mail/sendable.ts'
import { onAbort } from '../util/abort-signals.ts'
import { isAsyncIterable, isOnlyIterable, openSource, type Source } from '../util/async-iterable.ts'
import { isThenable } from '../util/thenable.ts'
import { refusal } from './protocol.ts'
import type { OpenContext } from './types.ts'

/** A further call is refused as `busy`, so that one key cannot take all places of the topic. */
export const MAX_WAITING_CALLS = 1_024

/** What an object needs of its entry. */
interface ObjectEntry {
  readonly key: string
  readonly object: unknown
}

/** What all objects of a kind share. */
export interface ObjectHost<Entry> {
  readonly concurrency: number
  readonly streamTopic: string
  /** The calls that wait, for all objects. */
  waitingCalls: number
  handle(value: unknown, message: Message): unknown
  /** A call or a pin has begun or ended. `hasProgressed`: it has ended. */
  onChange(entry: Entry, hasProgressed: boolean): void
  onWorkFailed(entry: Entry, error: unknown): void
}

interface WaitingCall {
  start(): void
  fail(error: unknown): void
}

export class LiveObject<Entry extends ObjectEntry> {
  /** The result of `open`. */
  value: unknown
  runningCalls = 0
  /** Open streams, and promises of `waitUntil()`. */
  pins = 0
  /** Whether a call may start. Otherwise it waits. */
  isServing = false
  /** Whether a drain has run out of time, and closes it even while it is busy. */
  isOverdue = false
  /** Whether its state cannot be sent. Then it stays in this process. */
  isStuck = false
  /** Whether `close` has failed since the last tick. */
  awaitsRetry = false
  isDuplicate = false
  readonly #host: ObjectHost<Entry>
  readonly #entry: Entry
  /** What a call does after `close` has begun is not saved, so this number must not change during a call. */
  #closeCount = 0
  #waiting: Set<WaitingCall> | undefined
  /** The functions that fail the open streams. */
  #streams: Set<() => void> | undefined
  /** Created on demand, since it is larger than all the rest. */
  #controller: AbortController | undefined
  #isAborted = false

  constructor(host: ObjectHost<Entry>, entry: Entry) {
    this.#host = host
    this.#entry = entry
  }

  get isBusy(): boolean {
    return this.runningCalls + this.pins > 0
  }

  get hasWaitingCalls(): boolean {
    return this.#waiting !== undefined
  }

  /** The argument of `open`. */
  context(state: unknown): OpenContext {
    const signal = (): AbortSignal => this.#signal
    return {
      key: this.#entry.key,
      state,
      get signal() {
        return signal()
      },
      waitUntil: (work) => this.#waitUntil(work),
    }
  }

  abort(): void {
    this.#isAborted = true
    this.#controller?.abort(new DOMException('the object closes', 'AbortError'))
  }

  /** Returns the response, or a promise of it. */
  call(message: Message): unknown {
    if (!this.isServing || this.hasWaitingCalls || this.runningCalls >= this.#host.concurrency)
      return this.#wait(message)
    this.runningCalls += 1
    return this.#run(message)
  }

  startWaitingCalls(): void {
    this.isServing = true
    if (this.#waiting === undefined) return
    for (const call of this.#waiting) {
      if (this.runningCalls >= this.#host.concurrency) return
      call.start()
    }
  }

  failWaitingCalls(error: () => unknown): void {
    if (this.#waiting === undefined) return
    const shared = error()
    for (const call of this.#waiting) call.fail(shared)
  }

  /** The calls and streams that still run will not be confirmed. */
  beginClose(): void {
    this.isServing = false
    this.#closeCount += 1
    this.failWaitingCalls(closingRefusal)
    for (const cut of this.#streams ?? []) cut()
  }

  get #signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#isAborted) this.abort()
    return this.#controller.signal
  }

  async #wait(message: Message): Promise<unknown> {
    if ((this.#waiting?.size ?? 0) >= MAX_WAITING_CALLS)
      throw refusal('busy', `${MAX_WAITING_CALLS} calls wait for the object`)
    const { signal } = message
    signal.throwIfAborted()
    const closeCount = await new Promise<number>((resolve, reject) => {
      const waiting = this.#waiting ?? new Set<WaitingCall>()
      const leave = (): void => {
        ignoreSignal()
        waiting.delete(call)
        if (waiting.size === 0) this.#waiting = undefined
        this.#host.waitingCalls -= 1
      }
      const call: WaitingCall = {
        start: () => {
          leave()
          this.runningCalls += 1
          resolve(this.#closeCount)
        },
        fail: (error) => {
          leave()
          reject(error)
        },
      }
      const ignoreSignal = onAbort(signal, () => call.fail(signal.reason))
      this.#waiting = waiting.add(call)
      this.#host.waitingCalls += 1
      this.#notify(false)
    })
    if (closeCount === this.#closeCount) return this.#run(message)
    this.#endCall()
    throw closingRefusal()
  }

  /** The call counts as running already. */
  #run(message: Message): unknown {
    let isPending = false
    try {
      const result = this.#host.handle(this.value, message)
      if (!isThenable(result)) return this.#responseOf(result, message)
      isPending = true
      return this.#await(result, message)
    } finally {
      if (!isPending) this.#endCall()
    }
  }

  async #await(pending: PromiseLike<unknown>, message: Message): Promise<unknown> {
    const closeCount = this.#closeCount
    this.#notify(false)
    try {
      const result = await pending
      if (closeCount === this.#closeCount) return this.#responseOf(result, message)
      if (isOnlyIterable(result)) release(openSource(result))
      throw closedError()
    } finally {
      this.#endCall()
    }
  }

  #endCall(): void {
    this.runningCalls -= 1
    this.#notify(true)
  }

  /** The next call or `close` can change a result before links have encoded it. */
  #responseOf(result: unknown, message: Message): unknown {
    if (typeof result !== 'object' || result === null) return result
    if (message.topic === this.#host.streamTopic && isAsyncIterable(result))
      return this.#stream(result, message)
    if (result instanceof LinkPayload || isOnlyIterable(result)) return result
    const encoded = encodeSendable('response', result)
    return typeof encoded === 'string' ? encoded : new Uint8Array(encoded)
  }

  /** A generator that is cancelled may never run its `finally`, so the end of the pin does not wait for it. */
  #stream(iterable: AsyncIterable<unknown>, { signal }: Message): Source {
    const source = openSource(iterable)
    const unpin = this.#pin()
    const streams = this.#streams ?? new Set<() => void>()
    let isCut = false
    let failRead: ((error: Error) => void) | undefined
    const end = (): void => {
      if (!streams.delete(cut)) return
      ignoreSignal()
      unpin()
    }
    const cut = (): void => {
      isCut = true
      failRead?.(closedError())
      end()
    }
    const ignoreSignal = onAbort(signal, end)
    this.#streams = streams.add(cut)
    const stream: Source = {
      next: async () => {
        if (isCut) throw closedError()
        const read = await new Promise<IteratorResult<unknown>>((resolve, reject) => {
          failRead = reject
          source.next().then(resolve, reject)
        })
        if (read.done) end()
        return read
      },
      return: async () => {
        end()
        // The error of a stream that was cut must not wait for a generator that hangs.
        if (isCut) release(source)
        else await source.return()
        return { done: true, value: undefined }
      },
      [Symbol.asyncIterator]: () => stream,
    }
    return stream
  }

  #waitUntil(work: PromiseLike<unknown>): void {
    if (!isThenable(work)) throw new InvalidArgument('waitUntil: the argument must be a promise')
    const unpin = this.#pin()
    const onFailed = (error: unknown): void => {
      // Work that stops because the signal has aborted has not failed.
      const hasStopped = this.#isAborted && error instanceof Error && error.name === 'AbortError'
      if (!hasStopped) this.#host.onWorkFailed(this.#entry, error)
    }
    void Promise.resolve(work).catch(onFailed).then(unpin)
  }

  #pin(): () => void {
    this.pins += 1
    this.#notify(false)
    return () => {
      this.pins -= 1
      this.#notify(this.runningCalls === 0)
    }
  }

  #notify(hasProgressed: boolean): void {
    if (this.#entry.object === this) this.#host.onChange(this.#entry, hasProgressed)
  }
}

export function closingRefusal(): Error {
  return refusal('later', 'the object is closing or moving')
}

function closedError(): Error {
  return new Error('the object was closed during the call')
}

function release(source: Source): void {
  source.return().catch(() => undefined)
}
