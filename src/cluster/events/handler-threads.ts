/**
 * `cluster.handle()`: runs slow handlers of queries, user events and topics in dedicated threads,
 * so that they delay neither the main thread nor each other.
 *
 *     event -> its handler's queue of at most 1,024; further events are dropped and reported
 *           -> one of at most `concurrency` threads, which is terminated if it takes too long
 *           -> for a query or a request: the response
 */

import { HandlerCut, HandlerQueueFull, HandlerTimeout, InvalidArgument } from '../../errors/errors.ts'
import { signalDeadlines } from '../../links/frames/deadline.ts'
import { ReceivedMessage } from '../../links/receiving/call.ts'
import { OWN_QUEUE } from '../../links/receiving/subscriptions.ts'
import type {
  Message,
  MessageHandler,
  SubjectFilter,
  SubscribeOptions,
  Subscription,
} from '../../links/types.ts'
import { assertOptions } from '../../options/validation.ts'
import { type HandlerThreads, ITERABLE, type MainThread } from '../environment.ts'
import type {
  HandledEvent,
  HandledKind,
  HandledMessage,
  HandlerFailed,
  QueryEvent,
  UserEvent,
} from '../event-types.ts'

/** A `subject` or `prefix` applies only to the kind `message`. */
export interface HandlerOptions extends SubjectFilter {
  /**
   * The module, as an absolute path or a `file:` URL such as `import.meta.resolve('./load.js')`.
   * Each thread loads it once.
   */
  module: string | URL
  /**
   * Name of the export, a function that gets a `HandledEvent` or a `HandledMessage` and may be async.
   * Its return value is the response to a query or request. If it returns nothing,
   * a query gets no response and a request an empty one. Default `default`.
   */
  export?: string | undefined
  /**
   * The timeout of one call in ms, from 1 to 86,400,000. The thread is then terminated. Default:
   * the deadline of a query; 30,000 for a user event or a message; for a request, the longer of
   * 30,000 and what is left of its finite timeout.
   */
  timeout?: number | undefined
  /** The number of concurrent calls, from 1 to 64, each in a dedicated thread. Default 1. */
  concurrency?: number | undefined
}

/** A handler that was added by `handle()`. */
export interface HandlerHandle {
  /** For a topic, `ready` of its subscription. Otherwise it is already resolved. */
  readonly ready: Promise<void>
  /**
   * Removes the handler and terminates its threads, even during a call. Resolves when they have
   * exited.
   */
  stop(): Promise<void>
}

/** The cluster as the source of events. */
export interface HandledEmitter {
  on(kind: 'query', listener: (event: QueryEvent) => unknown): unknown
  on(kind: 'user-event', listener: (event: UserEvent) => unknown): unknown
  off(kind: 'query', listener: (event: QueryEvent) => unknown): unknown
  off(kind: 'user-event', listener: (event: UserEvent) => unknown): unknown
  subscribe(topic: string, handler: MessageHandler, options: SubscribeOptions): Subscription
}

export interface HandlerContext {
  readonly mainThread: Pick<MainThread, 'now' | 'date' | 'startHandlerThreads'>
  readonly emitter: HandledEmitter
  report(failure: HandlerFailed): void
}

const DONE = Promise.resolve()
/** Messages are not counted: links bound them, and throttle their senders instead of dropping them. */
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

type Input = UserEvent | QueryEvent | Message

/** A call that is queued or running. Only a request has a response, and only its call can reject. */
interface HandlerCall {
  readonly input: Input
  resolve(response?: unknown): void
  reject(error: unknown): void
}

class Handler {
  readonly name: string
  readonly #threads: HandlerThreads
  readonly #settings: HandlerSettings
  readonly #mainThread: HandlerContext['mainThread']
  readonly #report: (input: Input | undefined, reason: HandlerFailed['reason'], error: unknown) => void
  readonly #waiting: HandlerCall[] = []
  readonly #running = new Set<HandlerCall>()
  #isStopped = false

  constructor(kind: HandledKind, name: string, settings: HandlerSettings, context: HandlerContext) {
    this.name = name
    this.#settings = settings
    this.#mainThread = context.mainThread
    this.#report = (input, reason, error) => {
      if (this.#isStopped) return
      const lamportTime = input === undefined || isMessage(input) ? undefined : input.lamportTime
      context.report({ type: 'handler-failed', kind, name, lamportTime, reason, error })
    }
    const { module, name: exported, concurrency } = settings
    this.#threads = context.mainThread.startHandlerThreads(module, exported, concurrency, (error) =>
      this.#report(undefined, 'threw', error),
    )
  }

  /** What the queued and running calls are about. */
  get inputs(): Input[] {
    return this.#isStopped ? [] : [...this.#running, ...this.#waiting].map(({ input }) => input)
  }

  /** Whether it has work whose sender would not notice its loss. */
  get hasMessages(): boolean {
    return this.inputs.some((input) => !isRequest(input) && !isQuery(input))
  }

  /** Settles when the call is over. */
  take(input: Input): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const call = { input, resolve, reject }
      if (this.#isStopped) this.#fail(call, 'cut', new HandlerCut())
      else if (!isMessage(input) && this.#waiting.length >= MAX_QUEUED_EVENTS)
        this.#fail(call, 'queue-full', new HandlerQueueFull(MAX_QUEUED_EVENTS))
      else {
        this.#waiting.push(call)
        this.#startNext()
      }
    })
  }

  /** Reports all calls that are queued or running. */
  cut(): void {
    for (const input of this.inputs) this.#report(input, 'cut', new HandlerCut())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const call of this.#waiting.splice(0)) this.#fail(call, 'cut', new HandlerCut())
    await this.#threads.close()
  }

  #startNext(): void {
    while (this.#running.size < this.#settings.concurrency) {
      const call = this.#waiting.shift()
      if (call === undefined) return
      this.#running.add(call)
      this.#run(call).finally(() => {
        this.#running.delete(call)
        this.#startNext()
      })
    }
  }

  /** Never rejects. */
  async #run(call: HandlerCall): Promise<void> {
    const { input } = call
    // The caller gave up while the request was queued.
    if (isRequest(input) && input.signal.aborted) return call.resolve()
    const left = this.#defaultTimeout(input)
    if (left <= 0) return this.#fail(call, 'timeout', new HandlerTimeout(0))
    try {
      const timeout = this.#settings.timeout ?? left
      const response = await this.#threads.run(cloneable(input), timeout, ReceivedMessage.wantsStream(input))
      if (response === ITERABLE)
        throw new InvalidArgument(
          'handle: a handler in a thread can only return data. To return a stream, use subscribe()',
        )
      if (isQuery(input) && !this.#isStopped) await this.#respond(input, response)
      call.resolve(isRequest(input) ? response : undefined)
    } catch (error) {
      if (this.#isStopped) this.#fail(call, 'cut', new HandlerCut())
      else this.#fail(call, error instanceof HandlerTimeout ? 'timeout' : 'threw', error)
    }
  }

  #defaultTimeout(input: Input): number {
    if (isQuery(input)) return input.deadline - this.#mainThread.date()
    const deadline = isRequest(input) ? signalDeadlines.get(input.signal) : undefined
    // Without any limit, a call that hangs would keep its thread for good.
    if (deadline === undefined || !Number.isFinite(deadline)) return EVENT_TIMEOUT_MS
    return Math.min(MAX_TIMEOUT_MS, Math.max(EVENT_TIMEOUT_MS, Math.ceil(deadline - this.#mainThread.now())))
  }

  /** The failure of a request goes to its caller, as with `subscribe()`. */
  #fail({ input, resolve, reject }: HandlerCall, reason: HandlerFailed['reason'], error: unknown): void {
    if (isRequest(input)) return reject(error)
    this.#report(input, reason, error)
    resolve()
  }

  async #respond(query: QueryEvent, response: unknown): Promise<void> {
    if (response === undefined || response === null) return
    try {
      await query.respond(response)
    } catch (error) {
      this.#report(query, 'unanswered', error)
    }
  }
}

/** The handlers of one cluster. */
export class Handlers {
  /** Called with the name of a handler whose `stop()` discards messages or user events. */
  onDiscarded: ((name: string) => void) | undefined
  readonly #context: HandlerContext
  readonly #handlers: Record<HandledKind, Map<string, Handler>> = {
    query: new Map(),
    'user-event': new Map(),
    message: new Map(),
  }
  /** Calls that are queued or running. */
  readonly #calls = new Set<Promise<unknown>>()
  /**
   * They return a promise for every query, so that a query without a handler does not
   * count as open.
   */
  readonly #listeners = {
    query: (event: QueryEvent) => this.#take(this.#handlers.query.get(event.name), event),
    'user-event': (event: UserEvent) => this.#take(this.#handlers['user-event'].get(event.name), event),
  }

  constructor(context: HandlerContext) {
    this.#context = context
  }

  /** Throws InvalidArgument and HandlersUnavailable. */
  add(kind: HandledKind, name: string, options: HandlerOptions): HandlerHandle {
    if (typeof kind !== 'string' || !Object.hasOwn(this.#handlers, kind))
      throw new InvalidArgument("handle: the kind must be 'query', 'user-event' or 'message'")
    if (typeof name !== 'string') throw new InvalidArgument('handle: the name must be a string')
    const handlers = this.#handlers[kind]
    const settings = settle(options)
    const { subject, prefix } = options
    if (kind !== 'message' && (subject !== undefined || prefix !== undefined))
      throw new InvalidArgument("handle: only the kind 'message' has a subject or a prefix")
    // Each selection of a topic can have a handler of its own.
    const key =
      kind === 'message'
        ? JSON.stringify([name, String(subject ?? ''), prefix === undefined ? null : String(prefix)])
        : name
    if (handlers.has(key)) throw new InvalidArgument(`handle: ${kind} ${name} already has a handler`)
    const handler = new Handler(kind, name, settings, this.#context)
    const subscription =
      kind === 'message'
        ? this.#subscribe(name, handler, { subject, prefix, concurrency: settings.concurrency })
        : undefined
    if (handlers.size === 0) this.#listen(kind, 'on')
    handlers.set(key, handler)
    return {
      ready: subscription?.ready ?? DONE,
      stop: async () => {
        if (handler.hasMessages) this.onDiscarded?.(name)
        if (handlers.get(key) === handler) {
          handlers.delete(key)
          subscription?.close()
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

  /** Whether no call is queued or running. */
  get isIdle(): boolean {
    return this.#calls.size === 0
  }

  /** The names of the handlers that have calls. */
  get busyNames(): string[] {
    return this.#list.filter(({ inputs }) => inputs.length > 0).map(({ name }) => name)
  }

  /** Those whose calls include published messages or user events. */
  get namesWithMessages(): string[] {
    return this.#list.filter(({ hasMessages }) => hasMessages).map(({ name }) => name)
  }

  /** Resolves when all calls that were accepted until now are over. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#calls)
  }

  /**
   * Reports all queued and running calls, and stops all handlers. Resolves when their threads have
   * exited.
   */
  async cut(): Promise<void> {
    for (const handler of this.#list) handler.cut()
    await this.close()
  }

  /** Stops all handlers. Resolves when their threads have exited. */
  async close(): Promise<void> {
    await Promise.all(this.#list.map((handler) => handler.stop()))
  }

  get #list(): Handler[] {
    return Object.values(this.#handlers).flatMap((handlers) => [...handlers.values()])
  }

  #subscribe(topic: string, handler: Handler, given: SubscribeOptions): Subscription {
    try {
      const options = { ...given, [OWN_QUEUE]: true }
      return this.#context.emitter.subscribe(topic, (message) => this.#take(handler, message), options)
    } catch (error) {
      void handler.stop()
      throw error
    }
  }

  #take(handler: Handler | undefined, input: Input): Promise<unknown> {
    const call = handler?.take(input)
    if (call === undefined) return DONE
    this.#calls.add(call)
    return call.finally(() => this.#calls.delete(call))
  }

  #listen(kind: HandledKind, change: 'on' | 'off'): void {
    const { emitter } = this.#context
    if (kind === 'query') emitter[change](kind, this.#listeners.query)
    else if (kind === 'user-event') emitter[change](kind, this.#listeners[kind])
  }
}

function isMessage(input: Input): input is Message {
  return 'topic' in input
}

function isRequest(input: Input): input is Message & { isRequest: true } {
  return isMessage(input) && input.isRequest
}

function isQuery(input: Input): input is QueryEvent {
  return !isMessage(input) && input.type === 'query'
}

/** The fields that can be sent to a thread. */
function cloneable(input: Input): HandledEvent | HandledMessage {
  if (isMessage(input)) {
    const { topic, source, headers, isRequest, payload } = input
    // Cloning a view would copy its whole buffer, with the payloads of other messages.
    const isView = payload.length < payload.buffer.byteLength
    const own = isView ? new Uint8Array(payload) : payload
    const subject = input.subject !== undefined && { subject: input.subject }
    return {
      type: 'message',
      topic,
      ...subject,
      source,
      process: input.process,
      headers,
      isRequest,
      payload: own,
    }
  }
  if (input.type === 'user-event') return input
  const { respond: _, ...rest } = input
  return rest
}

function settle(options: HandlerOptions): HandlerSettings {
  assertOptions('handle', options)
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
