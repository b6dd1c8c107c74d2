/**
 * The page's model: the state that one connection has delivered, and whether that is still current.
 * Each connection begins with a whole state, so the page never mixes the data of two processes.
 */
import { batch, computed, type ReadonlySignal, signal } from '@preact/signals'
import { applyUpdate, type PageStart, type PageState, stateOf } from '../page-state.ts'
import { HEARTBEAT_INTERVAL_MS } from '../protocol.ts'
import { EventStreamParser } from './event-stream-parser.ts'
import { Failure, failureOf, invalidResponse, noResponse, REQUEST_TIMEOUT_MS } from './failure.ts'

/** An `old` feed still has its last state, and so has one that is `loading` after a pause. A `failed` one has none. */
export type FeedStatus = 'loading' | 'current' | 'old' | 'failed'

/** Reads one stream to its end. */
export type ReadStream = (onText: (text: string) => void, signal: AbortSignal) => Promise<void>

/** The state is old if a heartbeat is overdue by this much. */
const MAX_DELAY_MS = 5_000
/** The least time between the starts of two connections. */
const RETRY_INTERVAL_MS = 2_000
/** `token`: the page needs one. `closed`: it may not be seen from here at all. */
const BARRIERS = ['token', 'closed'] as const

interface Connection {
  readonly controller: AbortController
  readonly parser: EventStreamParser
  readonly startedAt: number
  state: PageState | undefined
}

export class PageFeed {
  readonly state = signal<PageState | undefined>(undefined)
  /** Why the last connection has ended, until another one has delivered a state. */
  readonly failure = signal<Failure | undefined>(undefined)
  /** How far the clock of the serving process is ahead. */
  readonly clockOffset = signal(0)
  /** When the state began to come from another process, by the clock of that one, until the user dismisses it. */
  readonly switchedAt = signal<number | undefined>(undefined)
  readonly isPaused = signal(false)
  readonly barrier = computed(() => BARRIERS.find((one) => this.failure.value?.is(one)))
  readonly status = computed(() => this.#status())
  readonly #read: ReadStream
  readonly #clock: ReadonlySignal<number>
  readonly #receivedAt = signal(0)
  /** Whether no state has arrived since a pause began. */
  readonly #isBehind = signal(false)
  #connection: Connection | undefined
  /** Ends a silent connection, or begins the next one. */
  #timer: ReturnType<typeof setTimeout> | undefined

  /** `clock` follows `Date.now()`. */
  constructor(read: ReadStream, clock: ReadonlySignal<number>) {
    this.#read = read
    this.#clock = clock
  }

  get ageMs(): number {
    return this.#clock.value - this.#receivedAt.value
  }

  /** Connects, and reconnects until it meets a barrier. It drops any earlier state. */
  follow(): void {
    this.stop(undefined)
    if (!this.isPaused.value) this.#connect()
  }

  /** A paused feed keeps its state, but has no connection. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.isPaused.value) return
    this.isPaused.value = isPaused
    this.#isBehind.value = true
    this.#disconnect()
    if (!isPaused && this.barrier.value === undefined) this.#connect()
  }

  /** Ends the connection, and drops all data. */
  stop(failure: Failure | undefined): void {
    this.#disconnect()
    batch(() => {
      this.state.value = undefined
      this.failure.value = failure
      this.switchedAt.value = undefined
    })
  }

  #connect(): void {
    const controller = new AbortController()
    const connection = {
      controller,
      parser: new EventStreamParser(),
      startedAt: Date.now(),
      state: undefined,
    }
    this.#connection = connection
    this.#limitSilence(connection, REQUEST_TIMEOUT_MS)
    this.#read((text) => this.#onText(connection, text), controller.signal).then(
      () => this.#onEnd(connection, new Failure('The server has closed the connection')),
      (error: unknown) => this.#onEnd(connection, failureOf(error)),
    )
  }

  #onText(connection: Connection, text: string): void {
    if (connection !== this.#connection) return
    // A host that went down sends nothing, so its stream would stay open for minutes.
    this.#limitSilence(connection, HEARTBEAT_INTERVAL_MS + REQUEST_TIMEOUT_MS)
    const messages = connection.parser.parse(text)
    batch(() => {
      try {
        for (const message of messages) if (message !== 'heartbeat') this.#onData(connection, message.data)
      } catch {
        return this.#onEnd(connection, invalidResponse())
      }
      if (messages.length === 0 || connection.state === undefined) return
      this.state.value = connection.state
      this.failure.value = undefined
      this.#isBehind.value = false
      this.#receivedAt.value = Date.now()
    })
  }

  #onData(connection: Connection, data: string): void {
    if (connection.state !== undefined) {
      connection.state = applyUpdate(connection.state, JSON.parse(data))
      return
    }
    const start: PageStart = JSON.parse(data)
    const { id } = start.parts.origin
    connection.state = stateOf(start)
    this.clockOffset.value = start.now - Date.now()
    if (id !== (this.state.value?.parts.origin.id ?? id)) this.switchedAt.value = start.now
  }

  #onEnd(connection: Connection, failure: Failure): void {
    if (connection !== this.#connection) return
    if (BARRIERS.some((one) => failure.is(one))) return this.stop(failure)
    this.#disconnect()
    this.failure.value = failure
    const delayMs = Math.min(RETRY_INTERVAL_MS, connection.startedAt + RETRY_INTERVAL_MS - Date.now())
    this.#timer = setTimeout(() => this.#connect(), Math.max(delayMs, 0))
  }

  #limitSilence(connection: Connection, timeoutMs: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.#onEnd(connection, noResponse()), timeoutMs)
  }

  #disconnect(): void {
    clearTimeout(this.#timer)
    this.#connection?.controller.abort()
    this.#connection = undefined
  }

  #status(): FeedStatus {
    const hasFailed = this.failure.value !== undefined
    if (this.state.value === undefined) return hasFailed ? 'failed' : 'loading'
    if (this.#isBehind.value && !hasFailed) return 'loading'
    return hasFailed || this.ageMs > HEARTBEAT_INTERVAL_MS + MAX_DELAY_MS ? 'old' : 'current'
  }
}
