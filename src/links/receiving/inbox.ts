/**
 * Calls the handlers of received messages and requests, in the order of each sender and topic.
 *
 * A topic whose handlers are saturated gets a backlog, and its sender is throttled. Backlogs take
 * turns by sender, and then by topic. If the handlers make no progress, the requests in the backlog
 * fail with `full`, so handlers that call each other cannot deadlock.
 *
 * When a subscription is closed, its running calls are detached: they leave the limits of their topic
 * and sender, and count only toward the memory of the process.
 */

import { HandlerCut } from '../../errors/errors.ts'
import { BoundedSet } from '../../util/bounded-map.ts'
import { Fifo } from '../../util/fifo.ts'
import { IdMap, nextId } from '../../util/id-map.ts'
import { isThenable } from '../../util/thenable.ts'
import type { LinkContext } from '../context.ts'
import {
  EMPTY,
  FRAME,
  type Frame,
  HELD_RESERVE_BYTES,
  MAX_HELD_BYTES,
  MAX_PART_BYTES,
  STALL_TICKS,
} from '../frames/protocol.ts'
import {
  Call,
  type Caller,
  DetachedCall,
  Lane,
  type Origin,
  ReceivedMessage,
  type Subscriber,
} from './call.ts'
import { STUCK_TICKS, StuckTopics } from './stuck-topics.ts'

/** Handlers whose promises are pending, and their payloads: for one topic of a sender, and for all its topics. */
const MAX_RUNNING_HANDLERS = { topic: 1_024, sender: 16_384 } as const
const MAX_RUNNING_BYTES = { topic: 32 * 2 ** 20, sender: 64 * 2 ** 20 } as const
/** Topics with handlers that can never finish. The oldest is forgotten, and then not reported as cut. */
const MAX_ABANDONED_TOPICS = 1_024
/** After handlers have run this long, the event loop gets a turn, and then the backlogs take turns. */
const TIME_SLICE_MS = 10

/** The subscriptions of this process. */
export interface HandlerTable {
  readonly size: number
  has(topic: string): boolean
  /** The subscribers of a topic, oldest first. Later subscriptions do not change the array. */
  subscribersOf(topic: string): readonly Subscriber[] | undefined
  subscribers(): Iterable<Subscriber>
}

export class Inbox {
  /** When a gap was last reported to the application. */
  lastGapAt = Number.NEGATIVE_INFINITY
  readonly #context: LinkContext
  readonly #table: HandlerTable
  readonly #backlogged = new Map<Lane, Origin>()
  /** The senders whose backlogs may be able to move, in the order of their turns. */
  readonly #ready = new Fifo<Origin>()
  /** Each one counts as held memory, which limits their number. */
  readonly #detached = new Set<DetachedCall>()
  /** The topics of detached calls that were collected. They remain unfinished work for a drain. */
  readonly #abandoned = new BoundedSet<string>(MAX_ABANDONED_TOPICS)
  readonly #stuck: StuckTopics
  /** Calls with a pending promise, including detached and abandoned ones. */
  #runningCalls = 0
  #isCut = false
  #lastId = 0
  /** Undefined until a handler is called in this turn. */
  #sliceEndsAt: number | undefined
  #willPump = false

  constructor(context: LinkContext, table: HandlerTable) {
    this.#context = context
    this.#table = table
    this.#stuck = new StuckTopics(context)
  }

  /** The calls that are running or in a backlog. */
  get calls(): { readonly isDone: boolean }[] {
    const waiting = [...this.#backlogged.keys()].flatMap(({ backlog }) => [...backlog])
    return [...this.#attachedCalls(), ...this.#detachedCalls(), ...waiting]
  }

  get isIdle(): boolean {
    return this.#runningCalls === 0 && this.#backlogged.size === 0
  }

  /** The limit of the process spares a sender that holds little, so that others cannot lock it out. */
  hasRoomFor({ heldBytes }: Origin, bytes: number): boolean {
    const reserve = heldBytes + bytes <= MAX_PART_BYTES ? HELD_RESERVE_BYTES : 0
    return (
      heldBytes + bytes <= MAX_HELD_BYTES.peer &&
      this.#context.memory.heldBytes + bytes <= MAX_HELD_BYTES.process + reserve
    )
  }

  receive(frame: Frame, caller: Caller): void {
    const { origin } = caller
    if (frame.type === FRAME.gap) return this.#receiveGap(frame.topic, caller)
    const call = new Call(frame, caller)
    const lane = origin.lanes.size === 0 ? undefined : origin.lanes.get(frame.topic)
    const isNext = !lane?.backlog.length
    if (isNext && !this.#table.has(frame.topic)) this.#run(call)
    else if (!this.hasRoomFor(origin, call.size)) this.refuse(frame, caller)
    else if (isNext && !isSaturated(origin) && this.#mayRun(call, lane) && this.#hasTime()) this.#run(call)
    else this.#enqueue(call)
  }

  /** There is no memory for a call. A request fails before its handler runs, and a message is reported. */
  refuse(frame: Frame, caller: Caller): void {
    const isSubscribed = this.#table.has(frame.topic)
    this.#context.counters.add('links.refused')
    if (frame.type === FRAME.request)
      caller.fail(new Call(frame, caller), isSubscribed ? 'full' : 'no-subscriber')
    else if (isSubscribed && !this.#enqueueGap(frame.topic, caller)) {
      caller.origin.hasGap = true
      this.#schedule(caller.origin)
    }
  }

  onResponsesSent(origin: Origin): void {
    if (origin.congested.size === 0) return
    for (const lane of origin.congested) this.#schedule(origin, lane)
    origin.congested.clear()
  }

  /** An aborted request leaves its backlog without waiting for a handler. */
  onAborted(call: Call): void {
    const { origin } = call.caller
    this.#forgetIfUnwanted(call)
    this.#schedule(origin, origin.lanes.get(call.frame.topic))
  }

  /** The running calls of a closed subscription continue, but hold up no other. */
  onUnsubscribed(subscriber: Subscriber): void {
    for (const call of subscriber.running?.values() ?? []) this.#detach(call, this.#laneOf(call))
    subscriber.running = undefined
  }

  tick(): void {
    this.#stuck.tick()
    for (const origin of new Set(this.#backlogged.values())) {
      if (!isSaturated(origin)) continue
      origin.idleTicks += 1
      this.#stuck.onSenderStalled(origin)
    }
    for (const [lane, origin] of this.#backlogged) {
      const { caller, frame } = lane.backlog.at(lane.backlog.length - 1)
      // Memory may be free again because handlers of other topics have finished.
      if (this.#isSaturated(origin, lane)) {
        lane.idleTicks += 1
        this.#stuck.onTopicStalled(frame.topic, lane, origin)
      } else {
        lane.idleTicks = lane.stalledAt = 0
        this.#schedule(origin, lane)
      }
      const idleTicks = Math.max(lane.idleTicks, origin.idleTicks)
      if (idleTicks < STUCK_TICKS) caller.onSlow(frame.topic)
      if (idleTicks >= STALL_TICKS) this.#failRequests(lane)
    }
  }

  /** Reports the handlers that are still running, since the member is about to end. */
  cut(): void {
    if (this.#isCut) return
    this.#isCut = true
    const attached = [...this.#attachedCalls()].filter(({ detached }) => detached?.isDone ?? true)
    for (const { topic } of [...attached.map(({ frame }) => frame), ...this.#detachedCalls()])
      this.#context.environment.handlerFailed(topic, 'cut', new HandlerCut())
  }

  /** Drops the backlogs. */
  close(): void {
    for (const { backlog } of this.#backlogged.keys()) backlog.clear()
    this.#backlogged.clear()
  }

  #attachedCalls(): Set<Call> {
    if (this.#runningCalls === 0) return new Set()
    return new Set([...this.#table.subscribers()].flatMap(({ running }) => running?.values() ?? []))
  }

  #detachedCalls(): DetachedCall[] {
    return [...this.#detached, ...Array.from(this.#abandoned, (topic) => new DetachedCall(topic))]
  }

  #receiveGap(topic: string, caller: Caller): void {
    // A gap on any topic also lies behind the messages that are still in a backlog.
    if (topic === '') for (const other of caller.origin.lanes.keys()) this.#enqueueGap(other, caller)
    if (!this.#enqueueGap(topic, caller)) this.#reportGap(caller.origin)
  }

  #mayRun(call: Call, lane: Lane | undefined): boolean {
    if (lane !== undefined && this.#isSaturated(call.caller.origin, lane)) return false
    return !(call.isRequest && call.caller.isCongested(call.frame.topic))
  }

  /** Whether the time slice of this turn lasts. The first call starts it. */
  #hasTime(): boolean {
    const now = this.#context.environment.now()
    if (this.#sliceEndsAt !== undefined) return now < this.#sliceEndsAt
    this.#sliceEndsAt = now + TIME_SLICE_MS
    this.#schedulePump()
    return true
  }

  /** When memory is short, each topic runs one handler at a time. */
  #isSaturated(origin: Origin, { runningHandlers, runningBytes }: Lane): boolean {
    if (runningHandlers >= MAX_RUNNING_HANDLERS.topic || runningBytes >= MAX_RUNNING_BYTES.topic) return true
    if (runningHandlers === 0) return false
    const isShort =
      this.#context.memory.heldBytes > MAX_HELD_BYTES.process / 2 && origin.heldBytes > MAX_PART_BYTES
    return isShort || origin.runningBytes >= MAX_RUNNING_BYTES.sender
  }

  /** Gives a sender a turn, and one of its lanes. A lane that cannot move gets none until it is named here. */
  #schedule(origin: Origin, lane?: Lane): void {
    if (lane !== undefined && !lane.isReady && lane.backlog.length > 0) {
      lane.isReady = true
      origin.ready.push(lane)
    }
    if (origin.isReady || (origin.ready.length === 0 && !origin.hasGap)) return
    origin.isReady = true
    this.#ready.push(origin)
    this.#schedulePump()
  }

  #schedulePump(): void {
    if (this.#willPump) return
    this.#willPump = true
    this.#context.environment.defer(this.#pump)
  }

  readonly #pump = (): void => {
    this.#willPump = false
    this.#sliceEndsAt = undefined
    for (
      let origin = this.#ready.first;
      origin !== undefined && this.#hasTime();
      origin = this.#ready.first
    ) {
      this.#ready.shift()
      origin.isReady = false
      if (origin.hasGap) this.#reportGap(origin)
      const lane = isSaturated(origin) ? undefined : origin.ready.shift()
      if (lane !== undefined) this.#schedule(origin, this.#advance(lane) ? lane : undefined)
    }
  }

  /** Runs the first call of a backlog. Returns whether it could. */
  #advance(lane: Lane): boolean {
    const call = lane.backlog.first
    lane.isReady = false
    if (call === undefined) return false
    const { origin } = call.caller
    if (!call.isGap && !call.isAborted && !this.#mayRun(call, lane)) {
      if (!this.#isSaturated(origin, lane)) origin.congested.add(lane)
      return false
    }
    lane.backlog.shift()
    if (lane.backlog.length === 0) this.#backlogged.delete(lane)
    this.#dequeued(call)
    if (call.isGap) this.#reportGap(origin)
    else if (!call.isAborted) this.#run(call)
    // A handler that closes a subscription may have caused the lane to be replaced.
    if (origin.lanes.get(call.frame.topic) === lane) this.#forgetIfIdle(call, lane)
    return true
  }

  #failRequests(lane: Lane): void {
    const last = lane.backlog.at(lane.backlog.length - 1)
    last.caller.onSaturated(last.frame.topic)
    lane.backlog.keep((call) => {
      if (!call.isRequest) return true
      this.#dequeued(call)
      call.caller.fail(call, 'full')
      return false
    })
    if (lane.backlog.length === 0) this.#backlogged.delete(lane)
    this.#forgetIfIdle(last, lane)
    // A saturated sender gets no turn, in which its forgotten lanes would leave the queue.
    const { ready, lanes } = last.caller.origin
    if (ready.length > 2 * lanes.size) ready.keep((one) => one.runningHandlers + one.backlog.length > 0)
  }

  #enqueue(call: Call): void {
    const lane = this.#laneOf(call)
    lane.backlog.push(call)
    this.#backlogged.set(lane, call.caller.origin)
    this.#hold(call, call.size)
    this.#setPending(call, true)
    call.caller.onQueued(call)
    this.#schedule(call.caller.origin, lane)
  }

  /** Notes a gap behind the backlog of a topic. Returns false if there is none. */
  #enqueueGap(topic: string, caller: Caller): boolean {
    const backlog = caller.origin.lanes.get(topic)?.backlog
    if (backlog === undefined || backlog.length === 0) return false
    if (!backlog.at(backlog.length - 1).isGap)
      this.#enqueue(new Call({ type: FRAME.gap, number: 0, topic, payload: EMPTY }, caller))
    return true
  }

  #dequeued(call: Call): void {
    this.#hold(call, -call.size)
    this.#setPending(call, false)
    call.caller.onDequeued(call)
  }

  #hold({ caller }: Call, bytes: number): void {
    caller.origin.heldBytes += bytes
    this.#context.memory.heldBytes += bytes
  }

  /** A pending request is registered with its link, so that it can be cancelled. */
  #setPending(call: Call, isPending: boolean): void {
    call.isDone = !isPending
    if (!call.isRequest) return
    if (isPending) call.caller.requests.set(call.frame.number, call)
    else call.caller.requests.delete(call.frame.number)
  }

  #reportGap(origin: Origin): void {
    origin.hasGap = false
    if (this.#table.size === 0) return
    this.lastGapAt = this.#context.environment.now()
    this.#context.counters.add('links.messages.gaps')
    this.#context.environment.messagesLost(origin.name)
  }

  #run(call: Call): void {
    const { caller, frame } = call
    if (caller.origin.hasGap) this.#reportGap(caller.origin)
    const subscribers = this.#table.subscribersOf(frame.topic)
    this.#context.counters.add(call.isRequest ? 'links.requests.received' : 'links.messages.received')
    if (subscribers === undefined) return call.isRequest ? caller.fail(call, 'no-subscriber') : undefined
    const last = call.isRequest ? 0 : subscribers.length - 1
    // Each handler owns its payload. The last one gets the original, which nobody has changed by then.
    for (let i = 0; i <= last; i++)
      this.#invoke(subscribers[i], call, frame.text ?? (i === last ? frame.payload : frame.payload.slice()))
  }

  #invoke(subscriber: Subscriber, call: Call, payload: Uint8Array | string): void {
    const { handler } = subscriber
    try {
      const message = new ReceivedMessage(call, payload)
      const value = this.#context.inContext(() => handler(message))
      if (isThenable(value)) void this.#await(value, call, subscriber)
      else if (call.isRequest) call.caller.respond(call, value)
    } catch (error) {
      this.#onThrown(call, error)
    }
  }

  async #await(promise: PromiseLike<unknown>, call: Call, subscriber: Subscriber): Promise<void> {
    const lane = this.#laneOf(call)
    this.#countRunning(call, 1)
    this.#countLoad(call, lane, 1)
    if (subscriber.isClosed) this.#detach(call, lane)
    else {
      subscriber.running ??= new IdMap()
      subscriber.running.set(call.id, call)
    }
    try {
      const value = await promise
      if (call.isRequest) call.caller.respond(call, value)
    } catch (error) {
      this.#onThrown(call, error)
    }
    this.#countRunning(call, -1)
    subscriber.running?.delete(call.id)
    if (subscriber.isClosed && call.detached !== undefined) this.#holdDetached(call.detached, -call.size)
    else this.#unload(call, lane)
  }

  #countRunning(call: Call, change: 1 | -1): void {
    call.running += change
    if (call.running !== (change > 0 ? 1 : 0)) return
    this.#runningCalls += change
    this.#setPending(call, change > 0)
    if (change > 0) call.id = this.#lastId = nextId(this.#lastId)
  }

  #countLoad(call: Call, lane: Lane, change: 1 | -1): void {
    lane.count(change, call.size)
    call.caller.origin.count(change, call.size)
    this.#hold(call, change * call.size)
  }

  /** Takes one handler out of the limits of its topic and sender. */
  #unload(call: Call, lane: Lane): void {
    this.#countLoad(call, lane, -1)
    this.#forgetIfIdle(call, lane)
    this.#schedule(call.caller.origin, lane)
  }

  #detach(call: Call, lane: Lane): void {
    this.#unload(call, lane)
    if (call.detached === undefined) {
      const detached = new DetachedCall(call.frame.topic)
      call.detached = detached
      this.#context.environment.whenCollected?.(call, () => this.#abandon(detached))
    }
    this.#holdDetached(call.detached, call.size)
    this.#forgetIfUnwanted(call)
  }

  #holdDetached(detached: DetachedCall, bytes: number): void {
    this.#context.memory.heldBytes += bytes
    detached.heldBytes += bytes
    detached.isDone = detached.heldBytes === 0
    if (detached.isDone) this.#detached.delete(detached)
    else this.#detached.add(detached)
  }

  /** Nothing refers to the call any more, so its memory is free, and its promises can never settle. */
  #abandon(detached: DetachedCall): void {
    if (!this.#detached.delete(detached)) return
    this.#context.memory.heldBytes -= detached.heldBytes
    this.#abandoned.add(detached.topic)
  }

  /** The link must not keep a detached request alive after its caller has given up. */
  #forgetIfUnwanted({ detached, isAborted, caller, frame }: Call): void {
    if (detached !== undefined && isAborted) caller.requests.delete(frame.number)
  }

  #onThrown(call: Call, error: unknown): void {
    if (call.isRequest) call.caller.fail(call, 'threw', error)
    // A handler that stops because its signal has aborted has not failed.
    if (call.isAborted && error instanceof Error && error.name === 'AbortError') return
    this.#context.environment.handlerFailed(call.frame.topic, 'threw', error, call.isRequest)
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
    if (lane.runningHandlers === 0 && lane.backlog.length === 0) caller.origin.lanes.delete(frame.topic)
  }
}

function isSaturated({ runningHandlers }: Origin): boolean {
  return runningHandlers >= MAX_RUNNING_HANDLERS.sender
}
