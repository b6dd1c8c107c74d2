/**
 * Calls the handlers of received messages and requests, in the order of each sender and topic.
 *
 * A topic whose handlers are saturated gets a backlog, and its sender is throttled. Other topics
 * continue. If the handlers make no progress, the requests in the backlog fail with `full`, so
 * handlers that call each other cannot deadlock.
 */
import { Received } from '../actors/payload.ts'
import { HandlerCut } from '../errors/errors.ts'
import { Fifo } from '../util/fifo.ts'
import { IdMap, nextId } from '../util/id-map.ts'
import type { LinkContext } from './context.ts'
import { EMPTY, FRAME, FRAME_COST_BYTES, type Frame, MAX_HELD_BYTES, STALL_TICKS } from './protocol.ts'
import type { Message, MessageHandler } from './types.ts'

/** Handlers whose promises are pending, and their payloads, per sender and topic. */
const MAX_RUNNING_CALLS = 1_024
const MAX_RUNNING_BYTES = 32 * 2 ** 20
/** After handlers have run this long, the event loop gets a turn, and then the topics take turns. */
const TIME_SLICE_MS = 10

/** A process that sends to this one. It outlives its links, so that the order holds across them. */
export class Origin {
  readonly name: string
  readonly id: number
  /** The topics that have running handlers or a backlog. */
  readonly lanes = new Map<string, Lane>()
  heldBytes = 0
  /** The serial number of the newest link that has carried its frames. */
  newestLink = 0

  constructor(name: string, id: number) {
    this.name = name
    this.id = id
  }
}

/** The link that a call has arrived on. */
export interface Caller {
  readonly origin: Origin
  /** Its requests that are in a backlog or running. */
  readonly requests: IdMap<Call>
  /** Whether so many responses wait that no further request of the topic should run. */
  isCongested(topic: string): boolean
  /** Throws if the value cannot be sent. */
  respond(call: Call, value: unknown): void
  fail(call: Call, reason: 'no-subscriber' | 'full' | 'threw', error?: unknown): void
  onQueued(call: Call): void
  onDequeued(call: Call): void
  onSaturated(topic: string): void
}

/** A message, a request or a gap on its way to the application. */
export class Call {
  readonly frame: Frame
  readonly caller: Caller
  readonly cost: number
  /** Handlers whose promises are pending. */
  running = 0
  /** Its key among the running calls. */
  id = 0
  isDone = false
  #controller: AbortController | undefined

  constructor(frame: Frame, caller: Caller) {
    this.frame = frame
    this.caller = caller
    this.cost = FRAME_COST_BYTES + frame.payload.length
  }

  get isRequest(): boolean {
    return this.frame.type === FRAME.request
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted ?? false
  }

  /** Created on demand, since most handlers never read it. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  abort(reason: string): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(new DOMException(reason, 'AbortError'))
  }
}

class ReceivedMessage extends Received implements Message {
  override readonly topic: string
  readonly source: string
  readonly isRequest: boolean
  override readonly payload: Uint8Array
  readonly #call: Call

  constructor(call: Call) {
    super()
    this.topic = call.frame.topic
    this.source = call.caller.origin.name
    this.isRequest = call.isRequest
    this.payload = call.frame.payload
    this.#call = call
  }

  get signal(): AbortSignal {
    return this.#call.signal
  }
}

class Lane {
  readonly backlog = new Fifo<Call>()
  runningCalls = 0
  runningBytes = 0
  /** Ticks with a backlog in which no handler has started or finished. */
  idleTicks = 0
}

export class Inbox {
  readonly #context: LinkContext
  readonly #handlers: ReadonlyMap<string, readonly MessageHandler[]>
  readonly #backlogged = new Set<Lane>()
  readonly #running = new IdMap<Call>()
  #lastId = 0
  /** Undefined until a handler is called in this turn. */
  #sliceEndsAt: number | undefined
  #willPump = false

  constructor(context: LinkContext, handlers: ReadonlyMap<string, readonly MessageHandler[]>) {
    this.#context = context
    this.#handlers = handlers
  }

  /** The calls that are running or in a backlog. */
  get calls(): Call[] {
    return [...this.#running.values(), ...[...this.#backlogged].flatMap(({ backlog }) => [...backlog])]
  }

  get isIdle(): boolean {
    return this.#running.size === 0 && this.#backlogged.size === 0
  }

  receive(frame: Frame, caller: Caller): void {
    const { lanes } = caller.origin
    const call = new Call(frame, caller)
    if (frame.type === FRAME.gap && frame.topic === '') {
      // The gap also lies behind the messages that are still in a backlog.
      for (const [topic, lane] of lanes) if (lane.backlog.length > 0) this.#enqueueGap(topic, caller)
    }
    const lane = lanes.size === 0 ? undefined : lanes.get(frame.topic)
    if (!lane?.backlog.length && this.#mayRun(call, lane)) return this.#run(call)
    const isFull =
      caller.origin.heldBytes > MAX_HELD_BYTES.peer || this.#context.memory.heldBytes > MAX_HELD_BYTES.process
    if (!isFull) this.#enqueue(call)
    else if (call.isRequest) caller.fail(call, 'full')
    else this.#enqueueGap(frame.topic, caller)
  }

  /** Something has changed that may let a backlog move. */
  pumpSoon(): void {
    if (this.#backlogged.size > 0) this.#schedulePump()
  }

  tick(): void {
    for (const lane of this.#backlogged) {
      if (!this.#isSaturated(lane) || ++lane.idleTicks < STALL_TICKS) continue
      const last = lane.backlog.at(lane.backlog.length - 1)
      last.caller.onSaturated(last.frame.topic)
      lane.backlog.keep((call) => {
        if (!call.isRequest) return true
        this.#dequeued(call)
        call.caller.fail(call, 'full')
        return false
      })
      if (lane.backlog.length === 0) this.#backlogged.delete(lane)
    }
  }

  /** Reports the handlers that are still running, since the member is about to end. */
  cut(): void {
    for (const call of this.#running.values()) {
      this.#running.delete(call.id)
      this.#context.environment.handlerFailed(call.frame.topic, 'cut', new HandlerCut())
    }
  }

  /** Drops the backlogs. */
  close(): void {
    for (const { backlog } of this.#backlogged) backlog.clear()
    this.#backlogged.clear()
  }

  #mayRun(call: Call, lane: Lane | undefined): boolean {
    if (call.frame.type === FRAME.gap || call.isAborted) return true
    if (lane !== undefined && this.#isSaturated(lane)) return false
    if (call.isRequest && call.caller.isCongested(call.frame.topic)) return false
    const now = this.#context.environment.now()
    if (this.#sliceEndsAt !== undefined) return now < this.#sliceEndsAt
    this.#sliceEndsAt = now + TIME_SLICE_MS
    this.#schedulePump()
    return true
  }

  /** When memory is short, each topic runs one handler at a time. */
  #isSaturated({ runningCalls, runningBytes }: Lane): boolean {
    if (runningCalls >= MAX_RUNNING_CALLS || runningBytes >= MAX_RUNNING_BYTES) return true
    return runningCalls > 0 && this.#context.memory.heldBytes > MAX_HELD_BYTES.process / 2
  }

  #schedulePump(): void {
    if (this.#willPump) return
    this.#willPump = true
    this.#context.environment.defer(this.#pump)
  }

  readonly #pump = (): void => {
    this.#willPump = false
    this.#sliceEndsAt = undefined
    // A lane that is added again is visited again, after all others.
    for (const lane of this.#backlogged) {
      const call = lane.backlog.first
      if (call === undefined || !this.#mayRun(call, lane)) continue
      lane.backlog.shift()
      this.#backlogged.delete(lane)
      if (lane.backlog.length > 0) this.#backlogged.add(lane)
      this.#dequeued(call)
      if (!call.isAborted) this.#run(call)
      this.#forgetIfIdle(call, lane)
    }
  }

  #enqueue(call: Call): void {
    const lane = this.#laneOf(call)
    lane.backlog.push(call)
    this.#backlogged.add(lane)
    this.#hold(call, call.cost)
    call.caller.onQueued(call)
  }

  #enqueueGap(topic: string, caller: Caller): void {
    const gap = new Call({ type: FRAME.gap, number: 0, topic, payload: EMPTY }, caller)
    const { backlog } = this.#laneOf(gap)
    if (backlog.length === 0 || backlog.at(backlog.length - 1).frame.type !== FRAME.gap) this.#enqueue(gap)
    this.#schedulePump()
  }

  #dequeued(call: Call): void {
    this.#hold(call, -call.cost)
    call.caller.onDequeued(call)
  }

  /** A request is registered with its link while it is held, so that it can be cancelled. */
  #hold(call: Call, bytes: number): void {
    const { caller, frame } = call
    caller.origin.heldBytes += bytes
    this.#context.memory.heldBytes += bytes
    call.isDone = bytes < 0
    if (!call.isRequest) return
    if (bytes > 0) caller.requests.set(frame.number, call)
    else caller.requests.delete(frame.number)
  }

  #run(call: Call): void {
    const { environment, counters } = this.#context
    if (call.frame.type === FRAME.gap) {
      if (this.#handlers.size === 0) return
      counters.add('links.messages.gaps')
      return environment.messagesLost(call.caller.origin.name)
    }
    const handlers = this.#handlers.get(call.frame.topic)
    counters.add(call.isRequest ? 'links.requests.received' : 'links.messages.received')
    if (handlers === undefined) return call.isRequest ? call.caller.fail(call, 'no-subscriber') : undefined
    const message = new ReceivedMessage(call)
    if (call.isRequest) this.#invoke(handlers[0], message, call)
    else for (const handler of handlers) this.#invoke(handler, message, call)
  }

  #invoke(handler: MessageHandler, message: Message, call: Call): void {
    try {
      const value = this.#context.inContext(() => handler(message))
      if (isThenable(value)) void this.#await(value, call)
      else if (call.isRequest) call.caller.respond(call, value)
    } catch (error) {
      this.#onThrown(call, error)
    }
  }

  async #await(promise: PromiseLike<unknown>, call: Call): Promise<void> {
    const lane = this.#laneOf(call)
    if (call.running++ === 0) this.#countRunning(call, lane, 1)
    try {
      const value = await promise
      if (call.isRequest) call.caller.respond(call, value)
    } catch (error) {
      this.#onThrown(call, error)
    }
    if (--call.running > 0) return
    this.#countRunning(call, lane, -1)
    this.#forgetIfIdle(call, lane)
    this.pumpSoon()
  }

  #countRunning(call: Call, lane: Lane, change: 1 | -1): void {
    lane.idleTicks = 0
    lane.runningCalls += change
    lane.runningBytes += change * call.cost
    this.#hold(call, change * call.cost)
    if (change < 0) return this.#running.delete(call.id)
    call.id = this.#lastId = nextId(this.#lastId)
    this.#running.set(call.id, call)
  }

  #onThrown(call: Call, error: unknown): void {
    if (call.isRequest) call.caller.fail(call, 'threw', error)
    else this.#context.environment.handlerFailed(call.frame.topic, 'threw', error)
  }

  #laneOf({ caller: { origin }, frame: { topic } }: Call): Lane {
    let lane = origin.lanes.get(topic)
    if (lane === undefined) {
      lane = new Lane()
      origin.lanes.set(topic, lane)
    }
    return lane
  }

  #forgetIfIdle({ caller, frame }: Call, lane: Lane): void {
    if (lane.runningCalls === 0 && lane.backlog.length === 0) caller.origin.lanes.delete(frame.topic)
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function'
}
