/**
 * The application's in-flight calls to the agent. Each ends by its timeout, by its signal, or when
 * the client is closed.
 */

import { AgentUnavailable, ClientClosed } from '../errors/agent.ts'
import { throwIfAborted } from '../options/validation.ts'
import { heapBytesForCalls } from '../system/heap.ts'
import { onAbort } from '../util/abort-signals.ts'
import type { AgentConnection, MonitoredSession, Timers } from './agent-connection.ts'
import { errorOf } from './agent-session.ts'

/** Further calls reject immediately. A small heap takes fewer. */
const MAX_WAITING_CALLS = 16_384
/** The promises, timer and signal of a call. */
const CALL_BYTES = 8_192

export interface CallsContext<Opened extends MonitoredSession> extends Pick<Timers, 'schedule'> {
  readonly connection: Pick<AgentConnection<Opened>, 'whenOpen'>
  /** The agent's address, for errors. */
  readonly address: string
  /** The timeout of a call in milliseconds, including the wait for a connection. */
  readonly timeout: number
  /** Why the last attempt to reconnect failed; undefined while connected. */
  failure(): Error | undefined
  /** Called when the first call begins to wait, and when none waits any more. */
  waits(isWaiting: boolean): void
}

export class Calls<Opened extends MonitoredSession> {
  readonly #context: CallsContext<Opened>
  /** Ends each call without a result. */
  readonly #waiting = new Set<() => void>()
  readonly #maxWaiting = Math.min(MAX_WAITING_CALLS, Math.floor(heapBytesForCalls() / CALL_BYTES))
  #isClosed = false

  constructor(context: CallsContext<Opened>) {
    this.#context = context
  }

  get isFull(): boolean {
    return !this.#isClosed && this.#waiting.size >= this.#maxWaiting
  }

  fullError(call: string): AgentUnavailable {
    return new AgentUnavailable(
      call,
      this.#context.address,
      `${this.#maxWaiting} calls are already in flight`,
    )
  }

  /** Throws ClientClosed. */
  assertOpen(call: string): void {
    if (this.#isClosed) throw new ClientClosed(call)
  }

  /**
   * Runs a call as soon as there is a session. `over` aborts if the call ends before its result.
   */
  async make<Value>(
    call: string,
    run: (session: Opened, over: AbortSignal) => Promise<Value>,
    signal?: AbortSignal,
  ): Promise<Value> {
    const { connection, address, timeout, schedule, waits, failure } = this.#context
    this.assertOpen(call)
    throwIfAborted(call, signal)
    if (this.isFull) throw this.fullError(call)
    const over = new AbortController()
    const end = (reason: unknown) => over.abort(reason)
    const close = () => end(new ClientClosed(call))
    this.#waiting.add(close)
    if (this.#waiting.size === 1) waits(true)
    const cancelAbort = signal && onAbort(signal, () => end(signal.reason))
    const cancelTimeout = schedule(timeout, () => {
      const cause = failure()
      const reason = `no answer within ${timeout} ms${cause === undefined ? '' : ` (${cause.message})`}`
      end(new AgentUnavailable(call, address, reason, cause))
    })
    let cancelWait: () => void = () => undefined
    try {
      return await new Promise((resolve, reject) => {
        over.signal.addEventListener('abort', () => reject(over.signal.reason), { once: true })
        cancelWait = connection.whenOpen((session) => run(session, over.signal).then(resolve, reject))
      })
    } catch (error) {
      throw over.signal.aborted ? error : errorOf(call, address, error)
    } finally {
      cancelWait()
      cancelTimeout()
      cancelAbort?.()
      this.#waiting.delete(close)
      if (this.#waiting.size === 0) waits(false)
    }
  }

  /** Rejects all calls with ClientClosed, also those to come. */
  close(): void {
    this.#isClosed = true
    for (const end of [...this.#waiting]) end()
  }
}
