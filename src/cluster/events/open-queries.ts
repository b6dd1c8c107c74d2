/**
 * Queries that the application can still respond to. Each is kept until its deadline, so that a
 * graceful shutdown can wait for the response.
 *
 * `respond()` is often called without `await`, so its errors are logged, and it rejects only for
 * code that awaits it.
 */

import { types } from 'node:util'
import { InvalidArgument, QueryAnswered, QueryExpired, ResponseTooLarge } from '../../errors/errors.ts'
import type { DispatchCommand } from '../../mail/commands.ts'
import type { Logger } from '../../options/options.ts'
import { responseOf } from '../../options/validation.ts'
import { deferred } from '../../util/deferred.ts'
import { messageOf } from '../../util/error-text.ts'
import type { MainThread } from '../environment.ts'
import type { QueryEvent } from '../event-types.ts'

/** Sends the response to a query to dispatch. */
export type SendResponse = (command: Extract<DispatchCommand, { type: 'respond' }>) => Promise<unknown>

export interface OpenQuery {
  readonly query: QueryEvent
  /**
   * `running`: an async listener is working on it. `unknown`: a listener or an iterator has the
   * query, and may respond later or never. `cut`: the member has stopped, and the missing response
   * was reported.
   */
  state: 'running' | 'unknown' | 'cut'
  /** Resolves when the query is answered, or when all of its listeners are done. */
  readonly over: Promise<void>
}

/** Beyond this, the oldest is evicted, as in dispatch. */
const MAX_QUERIES = 4_096
/** How often expired queries are removed, while there are any. */
const SWEEP_INTERVAL_MS = 5_000

interface TrackedQuery extends OpenQuery {
  end(): void
}

export class OpenQueries {
  readonly #send: SendResponse
  readonly #logger: Pick<Logger, 'warn'> | undefined
  readonly #thread: Pick<MainThread, 'date' | 'showWarning' | 'sleep'>
  readonly #closed = new AbortController()
  #isForgetting = false
  readonly #entries = new Map<QueryEvent, TrackedQuery>()
  /**
   * Errors of `respond()`. A listener that awaits it rejects with the same error, which is logged
   * only once.
   */
  readonly #logged = new WeakSet<object>()

  constructor(
    send: SendResponse,
    logger: Pick<Logger, 'warn'> | undefined,
    thread: Pick<MainThread, 'date' | 'showWarning' | 'sleep'>,
  ) {
    this.#send = send
    this.#logger = logger
    this.#thread = thread
  }

  /** Queries whose deadline has not passed. */
  get list(): readonly OpenQuery[] {
    this.#endExpired()
    return [...this.#entries.values()]
  }

  respond(query: QueryEvent, queryId: number, payload: unknown): Promise<void> {
    const sent = this.#respond(query, queryId, payload)
    sent.catch((error: unknown) => {
      if (typeof error === 'object' && error !== null) this.#logged.add(error)
      const [name, source] = [query.name, query.source].map((text) => JSON.stringify(text))
      const message = `query ${name} of ${source}: ${messageOf(error)}`
      if (this.#logger !== undefined) this.#logger.warn(message)
      // A late or second response is normal, but these are faults of the application.
      else if (error instanceof InvalidArgument || error instanceof ResponseTooLarge)
        this.#thread.showWarning(message)
    })
    return sent
  }

  isLogged(error: unknown): boolean {
    return typeof error === 'object' && error !== null && this.#logged.has(error)
  }

  /** Call this before listeners receive the query. */
  add(query: QueryEvent): void {
    if (this.#entries.size >= MAX_QUERIES) {
      const [[oldest, entry]] = this.#entries
      this.#end(oldest, entry)
    }
    const { promise: over, resolve: end } = deferred()
    this.#entries.set(query, { query, state: 'unknown', over, end })
    if (!this.#isForgetting) void this.#forgetExpired()
  }

  /** Removes all queries because the cluster is closed. */
  close(): void {
    this.#closed.abort()
    for (const [query, entry] of this.#entries) this.#end(query, entry)
  }

  async #forgetExpired(): Promise<void> {
    this.#isForgetting = true
    while (this.#entries.size > 0 && !this.#closed.signal.aborted) {
      await this.#thread.sleep(SWEEP_INTERVAL_MS, this.#closed.signal).catch(() => undefined)
      this.#endExpired()
    }
    this.#isForgetting = false
  }

  #endExpired(): void {
    const now = this.#thread.date()
    for (const [query, entry] of this.#entries) if (query.deadline < now) this.#end(query, entry)
  }

  /**
   * Call this with the listeners' return values, and undefined for each iterator. If all are
   * promises, the query is over once they have settled, since no other code can respond.
   */
  onReturned(query: QueryEvent, returned: readonly unknown[]): void {
    const entry = this.#entries.get(query)
    if (entry === undefined || !returned.every(types.isPromise)) return
    entry.state = 'running'
    Promise.allSettled(returned).then(() => this.#end(query, entry))
  }

  async #respond(query: QueryEvent, queryId: number, response: unknown): Promise<void> {
    const payload = responseOf(response)
    try {
      await this.#send({ type: 'respond', lamportTime: query.lamportTime, queryId, payload })
    } catch (error) {
      // After any other error a shorter response may follow.
      if (error instanceof QueryAnswered || error instanceof QueryExpired)
        this.#end(query, this.#entries.get(query))
      throw error
    }
    this.#end(query, this.#entries.get(query))
  }

  #end(query: QueryEvent, entry: TrackedQuery | undefined): void {
    this.#entries.delete(query)
    entry?.end()
  }
}
