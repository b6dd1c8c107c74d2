/** The calls of `publish()` that wait for room in the queues of one peer, and the limits at which they wait. */
import { Wait } from './wait.ts'

/** Stands for the publishers that are not known to be handlers. No real topic is empty. */
export const NO_HANDLER = ''
export const NO_WAITS: readonly PublisherWait[] = []
/** The share of a queue that a raised limit may fill. Handlers stay ahead of a loop that feeds their cycle. */
const RAISED_QUEUE_SHARE = { handlers: 3 / 4, others: 1 / 2 } as const

/** The queue of one topic. A peer can have 100,000, so each carries its own state, which saves a Map. */
export interface PublisherLane {
  readonly topic: string
  readonly bytes: number
  /** What the receiver has granted. Infinite unless the topic is throttled. */
  readonly allowance: number
  /** Ticks since the last grant, even one of 0 bytes. */
  readonly idleTicks: number
  /** Ticks since the handlers of a throttled topic have last taken a frame. */
  readonly stalledTicks: number
  waits: readonly PublisherWait[]
  /** The size up to which publishers do not wait, by the topic of their handler: see `../extra-room.ts`. */
  raisedLimits: Map<string, number> | undefined
}

/** All lanes of the peer. */
export interface PublisherQueues {
  /** Whether the lane is above the usual limit, and its receiver has not stalled. */
  holdsUp(lane: PublisherLane): boolean
  /** Whether the queues have used this share of the bytes at which messages are dropped. */
  hasUsed(share: number): boolean
}

/** The calls that wait for one lane, and come from the handlers of one topic. */
export class PublisherWait extends Wait {
  readonly lane: PublisherLane
  readonly handlerTopic: string
  ticks = 0

  constructor(lane: PublisherLane, handlerTopic: string) {
    super()
    this.lane = lane
    this.handlerTopic = handlerTopic
  }
}

export class PublisherWaits {
  readonly #queues: PublisherQueues
  readonly #waits = new Set<PublisherWait>()

  constructor(queues: PublisherQueues) {
    this.#queues = queues
  }

  [Symbol.iterator](): Iterator<PublisherWait> {
    return this.#waits.values()
  }

  /** Returns undefined if the publisher may continue, and otherwise a wait that ends when there is room. */
  waitFor(lane: PublisherLane, handlerTopic: string): Wait | undefined {
    if (!this.#queues.holdsUp(lane) || this.#isBelowRaisedLimit(lane, handlerTopic)) return undefined
    const known = waitOf(lane, handlerTopic)
    if (known !== undefined) return known
    const wait = new PublisherWait(lane, handlerTopic)
    lane.waits = lane.waits.concat(wait)
    this.#waits.add(wait)
    return wait
  }

  /** Lets the publishers of one handler continue until the lane has this size. */
  raiseLimit(lane: PublisherLane, handlerTopic: string, limitBytes: number): void {
    lane.raisedLimits ??= new Map()
    lane.raisedLimits.set(handlerTopic, Math.max(limitBytes, lane.raisedLimits.get(handlerTopic) ?? 0))
    const wait = waitOf(lane, handlerTopic)
    if (wait !== undefined && this.#isBelowRaisedLimit(lane, handlerTopic)) this.#end(wait)
  }

  /** Publishers that still wait for a lane that moves are merely too fast, and get their usual limit back. */
  onMoved(lane: PublisherLane): void {
    for (const { handlerTopic } of lane.waits) lane.raisedLimits?.delete(handlerTopic)
  }

  /** The receiver has caught up with the lane. */
  onResumed(lane: PublisherLane): void {
    lane.raisedLimits = undefined
  }

  /** Ends the waits for a lane, if it has room. */
  release(lane: PublisherLane): void {
    if (lane.waits.length === 0 || this.#queues.holdsUp(lane)) return
    for (const wait of lane.waits) this.#end(wait)
  }

  releaseAll(): void {
    for (const { lane } of this.#waits) this.release(lane)
  }

  tick(): void {
    for (const wait of this.#waits) wait.ticks += 1
  }

  /** A raised limit applies only while the queues are far from the size at which messages are dropped. */
  #isBelowRaisedLimit(lane: PublisherLane, handlerTopic: string): boolean {
    if (lane.bytes >= (lane.raisedLimits?.get(handlerTopic) ?? 0)) return false
    const { handlers, others } = RAISED_QUEUE_SHARE
    return !this.#queues.hasUsed(handlerTopic === NO_HANDLER ? others : handlers)
  }

  #end(wait: PublisherWait): void {
    this.#waits.delete(wait)
    wait.lane.waits = wait.lane.waits.filter((other) => other !== wait)
    wait.end()
  }
}

function waitOf(lane: PublisherLane, handlerTopic: string): PublisherWait | undefined {
  return lane.waits.find((wait) => wait.handlerTopic === handlerTopic)
}
