/**
 * The persistent connection to an agent. When a session ends, it reconnects with exponential
 * backoff until the client is closed. A session that does not respond in time is closed, since an
 * agent can hang and its host can vanish.
 *
 *     session ends -> lost -> 0.1 s, 0.2 s, 0.4 s ... 5 s, each shortened by jitter -> opened
 */
import { Backoff } from '../util/backoff.ts'

/** Milliseconds between two attempts. */
const MIN_RETRY_MS = 100
const MAX_RETRY_MS = 5_000
/**
 * A session that ends sooner counts as one more failure. An agent that hangs up on every client is
 * not asked all the time.
 */
const STABLE_SESSION_MS = 5_000
/** The interval and the timeout of a session's health check. */
const CHECK_INTERVAL_MS = 10_000
const CHECK_TIMEOUT_MS = 10_000

/** One connection after its handshake. */
export interface MonitoredSession {
  /** Resolves when the agent has responded. */
  check(): Promise<void>
  close(): void
}

/** The clocks of a thread. */
export interface Timers {
  /** Milliseconds of a monotonic clock. */
  now(): number
  /** Calls back once, after this many milliseconds. The returned function cancels it. */
  schedule(ms: number, run: () => void): () => void
}

export interface AgentConnectionContext<Opened extends MonitoredSession> extends Timers {
  /** The timeout for the first session, in milliseconds. */
  readonly timeout: number
  /**
   * Opens a session, and calls `ended` when it ends. Rejects if it cannot be opened, and when
   * `over` aborts.
   */
  open(ended: (error: unknown) => void, over: AbortSignal): Promise<Opened>
  /** Whether another attempt would fail with the same error. */
  isFinal(error: unknown): boolean
  /** A session was opened, the first one or another one. */
  opened(session: Opened): void
  lost(session: Opened, error: unknown): void
  /** An attempt to reconnect has failed. Another one follows. */
  failed(error: unknown): void
  /** From 0 to 1. */
  random(): number
}

export class AgentConnection<Opened extends MonitoredSession> {
  readonly #context: AgentConnectionContext<Opened>
  readonly #waiting = new Set<(session: Opened) => void>()
  #session: Opened | undefined
  #openedAt = 0
  readonly #backoff = new Backoff(MIN_RETRY_MS, MAX_RETRY_MS)
  /** Aborts when the client is closed, which also cancels an attempt in progress. */
  readonly #closing = new AbortController()
  /** Cancels the next attempt, or the next check. */
  #cancel: () => void = () => undefined

  constructor(context: AgentConnectionContext<Opened>) {
    this.#context = context
  }

  get isOpen(): boolean {
    return this.#session !== undefined
  }

  /**
   * Opens the first session. The agent may be starting at the same time, so this retries until the
   * timeout. Rejects with the last error.
   */
  async start(): Promise<void> {
    const { schedule, isFinal, timeout } = this.#context
    const over = new AbortController()
    const cancelTimeout = schedule(timeout, () => over.abort())
    let last: unknown = new Error(`no answer within ${timeout} ms`)
    try {
      do {
        try {
          return await this.#open(over.signal)
        } catch (error) {
          if (isFinal(error)) throw error
          // An attempt that was cut short tells less than the one before it.
          if (over.signal.aborted) break
          last = error
        }
        await new Promise<void>((resolve) => {
          const cancelWait = schedule(this.#backoff.next(this.#context.random()), resolve)
          over.signal.addEventListener('abort', () => resolve(cancelWait()), { once: true })
        })
      } while (!over.signal.aborted)
      throw last
    } finally {
      cancelTimeout()
    }
  }

  /**
   * Calls back with the session, now or after the next reconnect. The returned function cancels it.
   */
  whenOpen(use: (session: Opened) => void): () => void {
    if (this.#session !== undefined) use(this.#session)
    else this.#waiting.add(use)
    return () => {
      this.#waiting.delete(use)
    }
  }

  /** Ends a session, and opens another one. */
  drop(session: Opened, error: unknown): void {
    session.close()
    if (this.#session !== session) return
    this.#cancel()
    this.#session = undefined
    if (this.#context.now() - this.#openedAt >= STABLE_SESSION_MS) this.#backoff.reset()
    // First, since a listener of the loss may close the client, which cancels the attempt.
    this.#scheduleRetry()
    this.#context.lost(session, error)
  }

  close(): void {
    this.#closing.abort()
    this.#cancel()
    this.#waiting.clear()
    this.#session?.close()
    this.#session = undefined
  }

  async #open(over: AbortSignal): Promise<void> {
    let opened: Opened | undefined
    let end: { error: unknown } | undefined
    const session = await this.#context.open((error) => {
      end = { error }
      if (opened !== undefined) this.drop(opened, error)
    }, over)
    if (this.#closing.signal.aborted) return session.close()
    // It may have ended before it was handed out.
    if (end !== undefined) throw end.error
    opened = session
    this.#session = session
    this.#openedAt = this.#context.now()
    this.#scheduleCheck(session)
    this.#context.opened(session)
    for (const use of [...this.#waiting]) {
      this.#waiting.delete(use)
      use(session)
    }
  }

  #scheduleRetry(): void {
    this.#cancel = this.#context.schedule(this.#backoff.next(this.#context.random()), () => {
      this.#open(this.#closing.signal).catch((error: unknown) => {
        if (this.#closing.signal.aborted) return
        this.#scheduleRetry()
        this.#context.failed(error)
      })
    })
  }

  #scheduleCheck(session: Opened): void {
    this.#cancel = this.#context.schedule(CHECK_INTERVAL_MS, () => {
      this.#cancel = this.#context.schedule(CHECK_TIMEOUT_MS, () =>
        this.drop(session, new Error(`no answer within ${CHECK_TIMEOUT_MS} ms`)),
      )
      session.check().then(
        () => {
          if (this.#session !== session) return
          this.#cancel()
          this.#scheduleCheck(session)
        },
        // The session has ended, which is reported separately.
        () => undefined,
      )
    })
  }
}
