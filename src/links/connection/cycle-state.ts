/** The signs of a publish cycle in the queue of one topic, and the extra room that the queue has got. */
import { CYCLE_LENGTH, NO_CHAIN, type WaitChain } from '../frames/wait-chain.ts'

export class CycleState {
  /** Ticks since the handlers of a throttled topic have last taken a frame. */
  stillTicks = 0
  /** Whether they have taken any since the topic was throttled, or since the last of the `trials`. */
  hasMoved = false
  /** What those handlers wait for, as the receiver has reported it. */
  chain = NO_CHAIN
  /** Ticks since a grant has ended a possible cycle, and the `stillTicks` at that time. */
  ticksSinceCycle = Number.POSITIVE_INFINITY
  stillTicksInCycle = 0
  /** Whether room was held back for a tick, so that the cycle could be confirmed. That happens once. */
  hasWaitedForCount = false
  /** The size up to which released publishers do not wait again, by the topic of their handler. */
  raisedLimits: Map<string, number> | undefined
  /** How often publishers were released to test for a hidden cycle, since they last got room in the usual way. */
  trials = 0
  bytesBeforeTrials = 0
  /** Whether publishers have got extra room since then, for a real or suspected cycle. */
  wasRaised = false
  /** Whether a cycle has needed more than its share of the queue since the lane was last empty. */
  isOverfull = false
  /** Whether the receiver has been found to wait for this process's handlers of the same topic. */
  leadsBack = false
  /** Whether the chain has got its length by going round a cycle. One that ends at a slow request has it at once. */
  #hasChainGrown = false

  tick(): void {
    this.stillTicks += 1
    this.ticksSinceCycle += 1
  }

  onThrottled(): void {
    this.hasMoved = false
    this.trials = 0
  }

  onChain(chain: WaitChain): void {
    if (chain.possible !== this.chain.possible) this.#hasChainGrown = this.chain.possible >= CYCLE_LENGTH / 2
    this.chain = chain
  }

  /** Publishers that still wait for a lane that moves are merely too fast, and get their usual limit back. */
  onMoved(waits: readonly { readonly handlerTopic: string }[]): void {
    if (this.#hasChainGrown && this.chain.possible >= CYCLE_LENGTH) {
      this.ticksSinceCycle = 0
      this.stillTicksInCycle = this.stillTicks
    }
    this.stillTicks = 0
    this.chain = NO_CHAIN
    for (const { handlerTopic } of waits) this.raisedLimits?.delete(handlerTopic)
  }

  /** The publishers have got room in the usual way. */
  onRoom(isQueueLong: boolean): void {
    if (this.trials > 0) this.raisedLimits = undefined
    this.trials = 0
    this.wasRaised &&= isQueueLong
  }

  raiseLimit(handlerTopic: string, limitBytes: number): void {
    this.wasRaised = true
    this.raisedLimits ??= new Map()
    this.raisedLimits.set(handlerTopic, limitBytes)
  }
}
