/**
 * `cluster.handle()`: handlers of queries and user events that run in threads of their own, since
 * they take long. A slow handler delays neither the main thread nor other handlers.
 *
 *     event -> the queue of its handler, at most 1,024 events; further ones are not handled, and reported
 *           -> a thread of the handler, at most `concurrency` of them; a thread that takes too long is ended
 *           -> for a query: the response
 */
import { HandlerCut, HandlerQueueFull, HandlerTimeout, InvalidArgument } from '../../errors/errors.ts'
import type { HandlerThreads, MainThread } from '../environment.ts'
import type { HandledEvent, HandledKind, HandlerFailed, QueryEvent, UserEvent } from '../event-types.ts'

export interface HandlerOptions {
  /**
   * The module, as an absolute path or a `file:` URL such as `import.meta.resolve('./load.js')`.
   * Each thread loads it once.
   */
  module: string | URL
  /**
   * Name of the export, a function that gets a `HandledEvent` and may be async. The text or bytes
   * that it returns are the response to a query. If it returns nothing, the query is not
   * answered. Default `default`.
   */
  export?: string
  /**
   * Longest time for one call, in ms, 1 to 86,400,000. After it the thread is ended. Default: until
   * the deadline of a query; 30,000 for a user event.
   */
  timeout?: number
  /** Calls at the same time, 1 to 64, each in a thread of its own. Default 1. */
  concurrency?: number
}

/** A handler that was added by `handle()`. */
export interface HandlerHandle {
  /**
   * Removes the handler and ends its threads, also during a call. Resolves when they have ended.
   */
  stop(): Promise<void>
}

/** The cluster as the source of events. */
export interface HandledEmitter {
  on(kind: 'query', listener: (event: QueryEvent) => unknown): unknown
  on(kind: 'user-event', listener: (event: UserEvent) => unknown): unknown
  off(kind: 'query', listener: (event: QueryEvent) => unknown): unknown
  off(kind: 'user-event', listener: (event: UserEvent) => unknown): unknown
}

export interface HandlerContext {
  readonly mainThread: Pick<MainThread, 'date' | 'startHandlerThreads'>
  readonly emitter: HandledEmitter
  report(failure: HandlerFailed): void
}

const DONE = Promise.resolve()
const MAX_QUEUED_EVENTS = 1_024
const MAX_THREADS = 64
const MAX_TIMEOUT_MS = 86_400_000
const EVENT_TIMEOUT_MS = 30_000

interface HandlerSettings {
  module: string
  name: string
  timeout: number | undefined
  concurrency: number
}

/** A call that waits or is under way. */
interface HandlerCall {
  readonly event: UserEvent | QueryEvent
  end(): void
}

class Handler {
  readonly #threads: HandlerThreads
  readonly #settings: HandlerSettings
  readonly #mainThread: HandlerContext['mainThread']
  readonly #report: (
    event: { lamportTime: number } | undefined,
    reason: HandlerFailed['reason'],
    error: unknown,
  ) => void
  #waiting: HandlerCall[] = []
  readonly #running = new Set<HandlerCall>()
  #isStopped = false

  constructor(kind: HandledKind, name: string, settings: HandlerSettings, context: HandlerContext) {
    this.#settings = settings
    this.#mainThread = context.mainThread
    this.#report = (event, reason, error) => {
      if (this.#isStopped) return
      const lamportTime = event?.lamportTime
      context.report({ type: 'handler-failed', kind, name, lamportTime, reason, error })
    }
    const { module, name: exported, concurrency } = settings
    this.#threads = context.mainThread.startHandlerThreads(module, exported, concurrency, (error) =>
      this.#report(undefined, 'threw', error),
    )
  }

  /** Resolves when the call is over, also after a failure. Never rejects. */
  take(event: UserEvent | QueryEvent): Promise<void> {
    if (this.#isStopped) return DONE
    if (this.#waiting.length >= MAX_QUEUED_EVENTS) {
      this.#report(event, 'queue-full', new HandlerQueueFull(MAX_QUEUED_EVENTS))
      return DONE
    }
    return new Promise((end) => {
      this.#waiting.push({ event, end })
      this.#next()
    })
  }

  /** Reports all calls that wait or are under way. */
  cut(): void {
    for (const { event } of [...this.#running, ...this.#waiting]) this.#report(event, 'cut', new HandlerCut())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const { end } of this.#waiting) end()
    this.#waiting = []
    await this.#threads.close()
  }

  #next(): void {
    while (this.#running.size < this.#settings.concurrency) {
      const call = this.#waiting.shift()
      if (call === undefined) return
      this.#running.add(call)
      this.#call(call.event).finally(() => {
        this.#running.delete(call)
        call.end()
        this.#next()
      })
    }
  }

  /** Never rejects. */
  async #call(event: UserEvent | QueryEvent): Promise<void> {
    const left = event.type === 'query' ? event.deadline - this.#mainThread.date() : EVENT_TIMEOUT_MS
    const timeout = this.#settings.timeout ?? left
    if (left <= 0) return this.#report(event, 'timeout', new HandlerTimeout(0))
    try {
      const response = await this.#threads.run(handledEvent(event), timeout)
      if (event.type === 'query' && !this.#isStopped) await this.#respond(event, response)
    } catch (error) {
      this.#report(event, error instanceof HandlerTimeout ? 'timeout' : 'threw', error)
    }
  }

  async #respond(query: QueryEvent, response: unknown): Promise<void> {
    if (response === undefined || response === null) return
    try {
      if (typeof response !== 'string' && !(response instanceof Uint8Array)) {
        throw new InvalidArgument(
          'handle: a handler of queries must return a string, a Uint8Array or nothing',
        )
      }
      await query.respond(response)
    } catch (error) {
      this.#report(query, 'unanswered', error)
    }
  }
}

/** The handlers of one cluster. */
export class Handlers {
  readonly #context: HandlerContext
  readonly #handlers: Record<HandledKind, Map<string, Handler>> = {
    query: new Map(),
    'user-event': new Map(),
  }
  /** Calls that wait or are under way. */
  readonly #calls = new Set<Promise<void>>()
  /**
   * They return a promise for every query, so that a query without a handler does not
   * count as open.
   */
  readonly #listeners = {
    query: (event: QueryEvent) => this.#take(event),
    'user-event': (event: UserEvent) => this.#take(event),
  }

  constructor(context: HandlerContext) {
    this.#context = context
  }

  /** Throws InvalidArgument and HandlersUnavailable. */
  add(kind: HandledKind, name: string, options: HandlerOptions): HandlerHandle {
    if (kind !== 'query' && kind !== 'user-event') {
      throw new InvalidArgument("handle: the kind must be 'query' or 'user-event'")
    }
    if (typeof name !== 'string') throw new InvalidArgument('handle: the name must be a string')
    const handlers = this.#handlers[kind]
    if (handlers.has(name)) throw new InvalidArgument(`handle: ${kind} ${name} already has a handler`)
    const handler = new Handler(kind, name, settle(options), this.#context)
    if (handlers.size === 0) this.#listen(kind, 'on')
    handlers.set(name, handler)
    return {
      stop: async () => {
        if (handlers.get(name) === handler) {
          handlers.delete(name)
          if (handlers.size === 0) this.#listen(kind, 'off')
        }
        await handler.stop()
      },
    }
  }

  /** Whether a query or user event of this name has a handler. */
  has(kind: HandledKind, name: string): boolean {
    return this.#handlers[kind].has(name)
  }

  /** Whether no call is under way and none waits. */
  get isIdle(): boolean {
    return this.#calls.size === 0
  }

  /** Resolves when all calls that were accepted until now are over. */
  async settled(): Promise<void> {
    await Promise.all(this.#calls)
  }

  /**
   * Reports all calls that wait or are under way, and ends all handlers. Resolves when
   * their threads have ended.
   */
  async cut(): Promise<void> {
    for (const handler of this.#list) handler.cut()
    await this.close()
  }

  /** Ends all handlers. Resolves when their threads have ended. */
  async close(): Promise<void> {
    await Promise.all(this.#list.map((handler) => handler.stop()))
  }

  get #list(): Handler[] {
    return Object.values(this.#handlers).flatMap((handlers) => [...handlers.values()])
  }

  #take(event: QueryEvent | UserEvent): Promise<void> {
    const call = this.#handlers[event.type].get(event.name)?.take(event)
    if (call === undefined) return DONE
    this.#calls.add(call)
    return call.finally(() => this.#calls.delete(call))
  }

  #listen(kind: HandledKind, change: 'on' | 'off'): void {
    const { emitter } = this.#context
    if (kind === 'query') emitter[change](kind, this.#listeners.query)
    else emitter[change](kind, this.#listeners[kind])
  }
}

/** The event without its function, which cannot be sent to a thread. */
function handledEvent(event: UserEvent | QueryEvent): HandledEvent {
  if (event.type === 'user-event') return event
  const { respond: _, ...rest } = event
  return rest
}

function settle(options: HandlerOptions): HandlerSettings {
  const { module, export: name = 'default', timeout, concurrency = 1 } = options
  const location = module instanceof URL ? module.href : module
  if (typeof location !== 'string' || !/^(file:|\/|[a-z]:[\\/]|\\\\)/i.test(location)) {
    throw new InvalidArgument('handle: module must be a file: URL or an absolute path')
  }
  if (typeof name !== 'string' || name === '') {
    throw new InvalidArgument('handle: export must be the name of an export, or omitted')
  }
  assertInRange('concurrency', concurrency, MAX_THREADS)
  if (timeout !== undefined) assertInRange('timeout', timeout, MAX_TIMEOUT_MS)
  return { module: location, name, timeout, concurrency }
}

function assertInRange(option: string, value: unknown, max: number): void {
  if (typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= max) return
  throw new InvalidArgument(`handle: ${option} must be an integer from 1 to ${max}`)
}
