/**
 * The option `server` of `handleSignals()`: closes HTTP servers without cutting off a response, and
 * without waiting for a connection that has none.
 *
 *     closeDelay -> stop accepting -> `until` -> close idle and endless connections -> the last connection has closed
 */
import { isPromise } from 'node:util/types'
import { DESCRIBE_WAIT, type DrainOptions } from '../cluster/lifecycle/drain.ts'
import { phrase, quote } from '../cluster/lifecycle/unfinished-work.ts'
import { messageOf } from '../util/error-text.ts'
import type { IsEndless, OpenRequest } from './http-connection.ts'
import { HttpConnections } from './http-connections.ts'
import type { SignalSettings } from './signal-options.ts'
import { clearInterval, performance, setImmediate, setInterval, sleep } from './timers.ts'

/** A client may have sent a request on a connection that looks idle, or may still be closing its WebSocket. */
const IDLE_GRACE_MS = 1_000
/** The grace is counted in checks, so that a blocked event loop reads its requests before the grace ends. */
const CHECK_INTERVAL_MS = 100
const IDLE_GRACE_CHECKS = IDLE_GRACE_MS / CHECK_INTERVAL_MS

type Until = DrainOptions['until']
type Warn = (message: string) => void

export class ClosingServers {
  readonly #http: HttpConnections
  readonly #isEndless: IsEndless
  readonly #warn: Warn
  readonly #destroyed = new AbortController()
  #step: 'closeDelay' | 'until' | 'connections' = 'closeDelay'
  #closing: Promise<void> | undefined
  #untilFailure: { readonly error: unknown } | undefined
  #onClosed: (() => void) | undefined
  #timer: NodeJS.Timeout | undefined
  #checks = 0

  constructor({ servers, isEndless }: Pick<SignalSettings, 'servers' | 'isEndless'>, warn: Warn) {
    this.#isEndless = guarded(isEndless, warn)
    this.#warn = warn
    this.#http = new HttpConnections(servers, this.#isEndless, () => this.#onClosed?.())
  }

  get hasBegun(): boolean {
    return this.#closing !== undefined
  }

  /** Returns the `until` of a drain that closes the servers around the application's own `until`. */
  around(until: Until, closeDelay: number): () => Promise<void> {
    // The promise is awaited later, and may reject before that.
    if (typeof until !== 'function') Promise.resolve(until).catch(() => undefined)
    const close = (): Promise<void> => (this.#closing ??= this.#close(until, closeDelay))
    return Object.assign(close, { [DESCRIBE_WAIT]: () => this.#describeWait() })
  }

  /** Closes the servers without a drain, or goes on after an interrupted one. It waits at most until `endsAt`. */
  async closeBy(endsAt: number, closeDelay: number): Promise<void> {
    this.#closing ??= this.#close(undefined, closeDelay)
    const passed = sleep(Math.max(0, endsAt - performance.now()), { signal: this.#destroyed.signal })
    const isLate = await Promise.race([this.#closing, passed.then(() => true)]).catch(() => false)
    if (isLate)
      this.#warn(
        `handleSignals: the deadline has passed. It was still waiting for ${this.#describeWait().join('; ')}`,
      )
  }

  /**
   * For a member that has shut down by itself. Its iterators are about to end, and a framework would tell
   * their clients that the subscription is complete. After a broken connection, they reconnect instead.
   */
  breakOffSubscriptions(): void {
    const maySubscribe: IsEndless = (request) => isEventStream(request) || this.#isEndless(request)
    this.#http.addEarlierConnections()
    for (const connection of this.#http.connections.values()) connection.breakOffEndless(maySubscribe)
  }

  /** Destroys all connections that are still open. */
  destroy(): void {
    for (const port of this.#http.missingPorts)
      this.#warn(
        `handleSignals: no HTTP server of this process was found on port ${port}, so none was closed`,
      )
    this.#destroyed.abort()
    clearInterval(this.#timer)
    this.#http.destroy()
  }

  /** Leaves the servers as they are. */
  release(): void {
    this.#http.removeListeners()
  }

  /** The phrases that follow "It was still waiting for" in the warning of the deadline. */
  #describeWait(): string[] {
    const connections = [...this.#http.connections.values()]
    const responses = connections.flatMap((connection) => connection.finiteRequests(this.#isEndless))
    const count = responses.length === 1 ? '1 open response' : `${responses.length} open responses`
    const waits = phrase(`${count} to`, responses.map(describeRequest))
    if (this.#step !== 'connections') return [this.#step, ...waits]
    if (waits.length === 0)
      waits.push(
        connections.length > 0
          ? 'clients to finish an upload, or to close a connection of HTTP/2'
          : 'connections that were open before handleSignals() was called. Call it before the server accepts connections',
      )
    if (this.#untilFailure !== undefined)
      waits.push(`before that, until threw: ${messageOf(this.#untilFailure.error)}`)
    return waits
  }

  /** Resolves when the last connection has closed. If `until` has failed, it rejects then. */
  async #close(until: Until, closeDelay: number): Promise<void> {
    const { signal } = this.#destroyed
    await sleep(closeDelay, { signal })
    await this.#backlogAccepted()
    signal.throwIfAborted()
    this.#http.stopAccepting()
    this.#timer = setInterval(() => this.#closeIdle(), CHECK_INTERVAL_MS)
    this.#step = 'until'
    try {
      await (typeof until === 'function' ? until() : until)
    } catch (error) {
      this.#untilFailure = { error }
    }
    this.#step = 'connections'
    while (!this.#http.isClosed) await new Promise<void>((resolve) => (this.#onClosed = resolve))
    if (this.#untilFailure !== undefined) throw this.#untilFailure.error
  }

  /** A closing server resets the connections that it has not accepted yet, and Node.js accepts one in each turn. */
  async #backlogAccepted(): Promise<void> {
    const endsAt = performance.now() + IDLE_GRACE_MS
    let acceptedCount: number
    do {
      acceptedCount = this.#http.acceptedCount
      await new Promise((resolve) => setImmediate(resolve))
    } while (acceptedCount !== this.#http.acceptedCount && performance.now() < endsAt)
  }

  #closeIdle(): void {
    const { connections, tcpSockets, isCloseAwaited } = this.#http
    // An `until` that waits for the server to close has finished with its connections, and would never end.
    if (this.#step === 'until' && !isCloseAwaited) return
    const isGraceOver = ++this.#checks >= IDLE_GRACE_CHECKS
    for (const connection of connections.values()) {
      connection.idleChecks = connection.isIdle(this.#isEndless) ? connection.idleChecks + 1 : 0
      if (connection.idleChecks === IDLE_GRACE_CHECKS) connection.close()
      // The closing handshake of a WebSocket gets a second grace.
      else if (connection.idleChecks === 2 * IDLE_GRACE_CHECKS) connection.destroy()
      else if (isGraceOver) connection.cancelEndlessStreams(this.#isEndless)
    }
    // Without any connection, the remaining sockets are those that have not finished a TLS handshake.
    if (isGraceOver && connections.size === 0) for (const socket of tcpSockets) socket.destroy()
  }
}

/** The application's `isEndless`. If it fails, the drain waits for the response, which loses nothing. */
function guarded(isEndless: SignalSettings['isEndless'], warn: Warn): IsEndless {
  let hasWarned = false
  return (request) => {
    try {
      const result: unknown = isEndless?.(request)
      if (!isPromise(result)) return Boolean(result)
      result.catch(() => undefined)
      throw new Error('it must not return a promise')
    } catch (error) {
      if (!hasWarned)
        warn(`handleSignals: isEndless failed for ${describeRequest(request)}: ${messageOf(error)}`)
      hasWarned = true
      return false
    }
  }
}

function isEventStream({ headers }: OpenRequest): boolean {
  return headers.accept?.includes('text/event-stream') === true
}

/** The query can hold secrets. */
function describeRequest({ method, url }: OpenRequest): string {
  return quote(`${method} ${url.split(/[?#]/, 1)[0]}`)
}
