/** The limits of subscriptions across all senders, and the lanes that wait at them in the order of arrival. */
import type { MemoryBudget } from '../memory-budget.ts'
import type { Call, HandlerLoad, Lane, Subscriber } from './call.ts'

const hasOwnQueue = (subscriber: Subscriber): boolean => subscriber.hasOwnQueue

export class Gates {
  readonly #waiting = new Map<string, Set<Lane>>()
  /** What the running handlers of a subscription may be expected to return. */
  readonly #maxExpectedBytes: number
  readonly #countOf: (topic: string) => number

  /** `countOf` returns the number of subscriptions of a topic. */
  constructor({ responses }: MemoryBudget, countOf: (topic: string) => number) {
    this.#countOf = countOf
    this.#maxExpectedBytes = responses.maxBytes / 2
  }

  /** Whether the handlers of the call have room, and no other lane has waited longer for it. */
  admits(call: Call, subscribers: readonly Subscriber[], lane: Lane | undefined): boolean {
    const first = this.first(call.frame.topic)
    const isNext = first === undefined || first === lane
    const hasMessages = call.isMessage || (lane?.messages ?? 0) > 0
    if (!hasMessages || !subscribers.some(hasOwnQueue) || this.#countOf(call.frame.topic) === 1)
      return isNext && this.fullLoad(call, subscribers) === undefined
    return (
      this.fullLoad(
        call,
        subscribers.filter((subscriber) => !hasOwnQueue(subscriber)),
      ) === undefined
    )
  }

  /** The running calls of a subscription that takes no further one. */
  fullLoad({ isRequest }: Call, subscribers: readonly Subscriber[]): HandlerLoad | undefined {
    for (const { load, concurrency } of subscribers) {
      if (load !== undefined && load.runningHandlers >= concurrency) return load
      if (isRequest)
        return load !== undefined && load.expectedBytes > this.#maxExpectedBytes ? load : undefined
    }
    return undefined
  }

  first(topic: string): Lane | undefined {
    if (this.#waiting.size === 0) return undefined
    // Skip senders at their limit of running handlers: they cannot start a call, and must not block
    // the lanes behind them.
    for (const lane of this.#waiting.get(topic) ?? []) if (!lane.origin.isSaturated) return lane
    return undefined
  }

  has(lane: Lane): boolean {
    return this.#waiting.get(lane.topic)?.has(lane) ?? false
  }

  wait(lane: Lane): void {
    const lanes = this.#waiting.get(lane.topic)
    if (lanes === undefined) this.#waiting.set(lane.topic, new Set([lane]))
    else lanes.add(lane)
  }

  /** Returns whether the lane was waiting. */
  leave(lane: Lane): boolean {
    const lanes = this.#waiting.size === 0 ? undefined : this.#waiting.get(lane.topic)
    if (!lanes?.delete(lane)) return false
    if (lanes.size === 0) this.#waiting.delete(lane.topic)
    return true
  }
}
