/**
 * Ends the deadlocks of handlers that wait in `publish()` for each other, and leaves slow handlers alone.
 *
 * The sender cannot tell the two apart, so a receiver reports whether its stalled handlers are waiting
 * too: see `frames/wait-chain.ts`. Only the `handlerScope` shows which handler a publisher belongs to.
 * It slows down promises, so a topic enters it after its first stall, and until then a cycle is a guess.
 *
 *     no cycle   nothing changes
 *     hidden     the timing suggests a cycle. If small trials confirm it, the queue may fill up to half, once
 *     possible   the queue grows a little in each tick, until it moves again
 *     certain    from now on, these handlers may fill half of the queue, and other publishers may not
 *
 * The receiver is asked to take such a queue if a certain cycle has no room left.
 */
import { BoundedSet } from '../../util/bounded-map.ts'
import { CYCLE_QUEUE_SHARE, NO_HANDLER, type PublisherWait } from '../connection/outbox.ts'
import type { LinkContext, Stall } from '../context.ts'
import { STALL_TICKS, TICK_INTERVAL_MS } from '../frames/protocol.ts'
import { CYCLE_LENGTH, NO_CHAIN, writeWaitChain } from '../frames/wait-chain.ts'
import { STUCK_TICKS } from '../receiving/stuck-topics.ts'
import type { Sender } from '../sending/sender.ts'
import { ApplicationLoops } from './application-loops.ts'
import { offerSurplus, type SurplusOffers } from './surplus-offers.ts'
import { type Waiter, waitersByHandler } from './waiters.ts'

/** Reports begin one tick before a stall, so that a cycle has been counted by then. */
const REPORT_TICKS = STALL_TICKS - 1
/** A cycle that has not been recognized gets room just before its handlers count as stuck. */
const LAST_RESORT_TICKS = STUCK_TICKS - STALL_TICKS
/** Each trial for a hidden cycle allows one message, or this total. The last lets a call with many parts finish. */
const TRIAL_BYTES: readonly number[] = [0, 0, 2 * 2 ** 20]
/** After this many trials, a queue that moves and stops with the handlers confirms the cycle. */
const MIN_TRIALS = 2
/** Each trial waits this much longer than the last, so that a steady subscriber cannot move right after both. */
const TRIAL_BACKOFF_TICKS = 2
/** What a queue in a possible cycle may grow by in one tick. The smaller limit applies. */
const GROWTH_PER_TICK = { bytes: 2 ** 20, messages: 64 } as const
/** Beyond this share of a queue, publishers that are not known to be handlers add one message per tick. */
const GUESS_QUEUE_SHARE = 1 / 4
/** The lead of later calls over the publishers that feed a possible cycle, which saves a second deadlock. */
const HANDLER_LEAD_BYTES = 2 * 2 ** 20
/** The first release ends the count, so the other steps of the cycle are recognized a little earlier. */
const MIN_STEP_CHAIN_LENGTH = CYCLE_LENGTH - 4
/** The oldest step is forgotten, and is found again at its next deadlock. */
const MAX_CYCLE_STEPS = 1_024

type StalledTopic = Pick<Stall, 'topic' | 'ticks'>

export class CycleBreaker {
  readonly #context: LinkContext
  readonly #sender: Sender
  readonly #offers: SurplusOffers
  readonly #loops: ApplicationLoops
  /** The steps of known cycles: the topic of a handler, and a topic that it publishes to. */
  readonly #steps = new BoundedSet<string>(MAX_CYCLE_STEPS)
  /** The topics whose handlers have got room, each with the ticks since its backlog ended, up to `STUCK_TICKS`. */
  readonly #releasedTopics = new Map<string, number>()
  /** As of the last tick. */
  #stalls: readonly Stall[] = []
  #willReport = false

  constructor(context: LinkContext, sender: Sender, offers: SurplusOffers) {
    this.#context = context
    this.#sender = sender
    this.#offers = offers
    this.#loops = new ApplicationLoops(context)
  }

  isStep(handlerTopic: string, topic: string): boolean {
    return this.#steps.size > 0 && this.#steps.has(stepOf(handlerTopic, topic))
  }

  tick(stalls: readonly Stall[]): void {
    this.#stalls = stalls.filter(({ ticks }) => ticks >= REPORT_TICKS)
    for (const { ticks, caller, topic } of stalls) if (ticks < REPORT_TICKS) caller.onWaiting(topic, 0)
    for (const [stall, waiters] of this.#report()) {
      if (stall.ticks < STALL_TICKS || waiters.length === 0) continue
      this.#context.scopeHandlers(stall.topic)
      if (waiters.some(({ wait }) => isProgressOf(stall, wait))) stall.caller.onSlow(stall.topic)
      if (!this.#loops.startTrial(stall, waiters)) for (const waiter of waiters) this.#makeRoom(stall, waiter)
      if (waiters.some(({ wait }) => wait.lane.cycle.wasRaised)) this.#releasedTopics.set(stall.topic, 0)
    }
    if (this.#steps.size > 0) this.#releaseKnownSteps(stalls)
    if (this.#releasedTopics.size > 0) this.#makeRoomForLastCalls(stalls)
  }

  /** Passes a receiver's report on without waiting for a tick, since it must go round a cycle several times. */
  onChainChanged(): void {
    if (this.#willReport || this.#stalls.length === 0) return
    this.#willReport = true
    this.#context.environment.defer(() => {
      this.#willReport = false
      for (const [stall, waiters] of this.#report())
        for (const waiter of waiters) if (isInCycle(stall.topic, waiter)) this.#makeRoom(stall, waiter)
    })
  }

  /** A call that kept waiting while the others move its cycle on would take up their `concurrency` for good. */
  #releaseKnownSteps(backlogs: readonly Stall[]): void {
    for (const waiter of [...waitersByHandler(this.#sender.peers).values()].flat()) {
      const { wait, outbox } = waiter
      const isStep = this.isStep(wait.handlerTopic, wait.lane.topic)
      if (outbox.spareBytes(CYCLE_QUEUE_SHARE) <= 0) {
        if (isStep && wait.lane.cycle.isOverfull) outbox.releaseOverfull(wait)
        continue
      }
      // Calls that started before their cycle was found look like the publishers that feed it.
      const hasEarlyCalls = (backlog: Stall): boolean =>
        this.isStep(backlog.topic, wait.lane.topic) &&
        backlog.runningCalls().some(({ isScoped }) => !isScoped)
      if (isStep) outbox.release(wait, 0)
      else if (wait.handlerTopic === NO_HANDLER && backlogs.some(hasEarlyCalls))
        outbox.release(wait, growthOf(waiter))
    }
  }

  /** Room can let the last call of a backlog start, and a topic without a backlog has no stall. */
  #makeRoomForLastCalls(backlogs: readonly Stall[]): void {
    const byHandler = waitersByHandler(this.#sender.peers)
    const backlogged = new Set(backlogs.map(({ topic }) => topic))
    for (const [topic, lastTicks] of this.#releasedTopics) {
      const ticks = backlogged.has(topic) ? 0 : lastTicks + 1
      if (ticks < STUCK_TICKS) this.#releasedTopics.set(topic, ticks)
      else this.#releasedTopics.delete(topic)
      if (ticks < STALL_TICKS) continue
      for (const waiter of byHandler.get(topic) ?? []) this.#makeRoom({ topic, ticks }, waiter)
    }
  }

  /** Tells the sender of each stalled topic its chain. Returns the publishers that may be its handlers. */
  #report(): [Stall, Waiter[]][] {
    if (this.#stalls.length === 0) return []
    const byHandler = waitersByHandler(this.#sender.peers)
    const slowSince = this.#context.environment.now() - TICK_INTERVAL_MS
    let slowRequestAt: number | undefined
    for (const { startedAt } of this.#sender.requests.values())
      if (startedAt <= slowSince) slowRequestAt = Math.max(slowRequestAt ?? startedAt, startedAt)
    return this.#stalls.map((stall) => {
      const own = byHandler.get(stall.topic)
      const waiters = own ?? this.#unscopedWaiters(stall, byHandler.get(NO_HANDLER))
      // No report shows what a request waits for. One that is older than the running calls is not theirs.
      const mayAwaitRequest =
        own === undefined &&
        slowRequestAt !== undefined &&
        stall.runningCalls().some(({ arrivedAt }) => arrivedAt <= slowRequestAt)
      let possible = mayAwaitRequest ? CYCLE_LENGTH : 0
      let certain = 0
      for (const { wait, outbox, chain } of waiters) {
        if (wait.lane.cycle.stillTicks < REPORT_TICKS) continue
        possible = Math.max(possible, chain.possible + 1)
        if (own === undefined) continue
        certain = Math.max(certain, chain.certain + 1)
        if (chain.certain < MIN_STEP_CHAIN_LENGTH) continue
        this.#addStep(stall.topic, wait)
        // If only the first member got more room, the members would work in turn.
        if (!outbox.hasRoomForCycle(wait.lane.topic, stall.topic)) wait.lane.cycle.isOverfull = true
      }
      stall.caller.onWaiting(stall.topic, writeWaitChain({ possible, certain }))
      return [stall, waiters]
    })
  }

  /** The chains of unrelated loops do not continue here. */
  #unscopedWaiters(stall: Stall, waiters: Waiter[] = []): Waiter[] {
    if (waiters.length === 0 || !this.#loops.areUnrelatedTo(stall)) return waiters
    return waiters.map((waiter) => ({ ...waiter, chain: NO_CHAIN, isUnrelatedLoop: true }))
  }

  #addStep(handlerTopic: string, { lane }: PublisherWait): void {
    this.#steps.add(stepOf(handlerTopic, lane.topic))
    if (handlerTopic === lane.topic) lane.cycle.leadsBack = true
  }

  #makeRoom(stall: StalledTopic, waiter: Waiter): void {
    const stalledTopic = stall.topic
    const { wait, outbox } = waiter
    const { topic, cycle } = wait.lane
    const spareBytes = outbox.spareBytes(CYCLE_QUEUE_SHARE)
    if (isInCycle(stalledTopic, waiter)) {
      this.#addStep(stalledTopic, wait)
      if (outbox.hasRoomForCycle(topic, stalledTopic)) outbox.release(wait, 0)
      else if (!outbox.releaseOverfull(wait)) offerSurplus(waiter.link, wait.lane)
    } else if (cycle.stillTicks >= LAST_RESORT_TICKS) {
      if (spareBytes > 0) releaseWithLaterCalls(stalledTopic, waiter, spareBytes)
    } else if (this.#mayBecomeCertain(stall, waiter)) {
      cycle.hasWaitedForCount = true
    } else if (isInPossibleCycle(stall, waiter)) {
      this.#growPossibleCycle(stalledTopic, waiter, spareBytes)
    } else if (mayHideCycle(stall, wait) && this.#isTrialDue(waiter)) {
      releaseHiddenCycle(stalledTopic, waiter, spareBytes - wait.bytes)
    }
  }

  /** Room in the tick of a handler's first report would end the count that confirms its cycle. */
  #mayBecomeCertain({ topic }: StalledTopic, { wait: { handlerTopic, ticks, lane } }: Waiter): boolean {
    const { hasWaitedForCount, ticksSinceCycle, stillTicks } = lane.cycle
    if (hasWaitedForCount || ticksSinceCycle >= STUCK_TICKS || stillTicks < STALL_TICKS) return false
    return handlerTopic === topic && ticks <= 1 && !this.isStep(topic, lane.topic)
  }

  #isTrialDue({ wait, isUnrelatedLoop }: Waiter): boolean {
    const { stillTicks, trials } = wait.lane.cycle
    // A late drain would cut off the cycle during its last backoff. A loop would only start more work.
    const skipsBackoff = this.#offers.isDrainLate && hasPassedTrials(wait) && !isUnrelatedLoop
    return stillTicks >= STALL_TICKS + (skipsBackoff ? 0 : TRIAL_BACKOFF_TICKS * trials)
  }

  #growPossibleCycle(stalledTopic: string, waiter: Waiter, spareBytes: number): void {
    const { wait, outbox } = waiter
    const isOwnTopic = wait.lane.topic === stalledTopic
    // A handler that passes its topic on to another member may only be a relay.
    if (isOwnTopic && waiter.member === this.#context.environment.nodeName) this.#addStep(stalledTopic, wait)
    if (wait.handlerTopic === NO_HANDLER) wait.lane.raiseLimit(stalledTopic, HANDLER_LEAD_BYTES)
    // The first calls of such a topic are outside the scope, and may have filled the queue by themselves.
    if (spareBytes + (isOwnTopic ? wait.bytes : 0) > 0) outbox.release(wait, growthOf(waiter))
    // Handlers that publish through a queue of the application never enter the scope.
    else if (isOwnTopic) outbox.releaseOverfull(wait, 0)
    // Without `concurrency`, one round of calls can fill the queue of any cycle.
    else if (wait.lane.cycle.chain.possible >= CYCLE_LENGTH && wait.bytes > outbox.bytes / 2)
      outbox.releaseOverfull(wait, 0)
  }
}

function stepOf(handlerTopic: string, topic: string): string {
  return `${handlerTopic.length} ${handlerTopic}${topic}`
}

function isInCycle(stalledTopic: string, { wait, chain }: Waiter): boolean {
  return wait.handlerTopic === stalledTopic && chain.certain >= CYCLE_LENGTH
}

function isInPossibleCycle({ ticks }: StalledTopic, { wait, chain }: Waiter): boolean {
  const { stillTicks, ticksSinceCycle, stillTicksInCycle } = wait.lane.cycle
  if (stillTicks >= STALL_TICKS) return chain.possible >= CYCLE_LENGTH
  // A member whose tick came first may have made room, and moved this queue. Both need room to work in parallel.
  return ticksSinceCycle <= 1 && (ticks === STALL_TICKS || stillTicksInCycle >= STALL_TICKS)
}

/**
 * No report shows a cycle through a lock or an HTTP call. In such a cycle, the handlers and their queue
 * stop and move together. If one of them has moved without the other, the subscriber is merely slow.
 */
function mayHideCycle({ topic, ticks }: StalledTopic, { handlerTopic, lane }: PublisherWait): boolean {
  const earlierTicks = ticks - lane.cycle.stillTicks
  if (lane.cycle.hasMoved) return earlierTicks === 0
  // A call may have worked for a while before it filled the queue. An unknown publisher gets less
  // benefit of the doubt, since it may have nothing to do with the stall.
  return earlierTicks >= -1 && (handlerTopic === topic || earlierTicks <= STALL_TICKS)
}

function hasPassedTrials({ lane }: PublisherWait): boolean {
  return lane.cycle.hasMoved && lane.cycle.trials >= MIN_TRIALS
}

function releaseHiddenCycle(stalledTopic: string, waiter: Waiter, spareBytes: number): void {
  const { lane } = waiter.wait
  const isConfirmed = hasPassedTrials(waiter.wait)
  const totalBytes = isConfirmed ? Number.POSITIVE_INFINITY : TRIAL_BYTES.at(lane.cycle.trials)
  if (spareBytes <= 0 || totalBytes === undefined) return
  // A loop has no last part, and would use up the room of the last trial in any long pause.
  if (waiter.isUnrelatedLoop && !isConfirmed && totalBytes > 0) return
  if (lane.cycle.trials === 0) lane.cycle.bytesBeforeTrials = lane.bytes
  const extraBytes = Math.max(0, lane.cycle.bytesBeforeTrials + totalBytes - lane.bytes)
  lane.cycle.trials += 1
  lane.cycle.hasMoved = false
  releaseWithLaterCalls(stalledTopic, waiter, Math.min(spareBytes, extraBytes))
}

/** The next calls of the topic run in the scope, even if the waiting ones do not. */
function releaseWithLaterCalls(stalledTopic: string, { wait, outbox }: Waiter, extraBytes: number): void {
  wait.lane.raiseLimit(stalledTopic, extraBytes)
  outbox.release(wait, extraBytes)
}

/** Handlers that wait for a queue that moves are not stuck, however long they take. */
function isProgressOf({ topic }: Stall, { handlerTopic, ticks, lane }: PublisherWait): boolean {
  return lane.cycle.stillTicks < LAST_RESORT_TICKS && (handlerTopic === topic || ticks >= STUCK_TICKS / 2)
}

function growthOf({ wait, outbox }: Waiter): number {
  if (wait.handlerTopic !== NO_HANDLER) return GROWTH_PER_TICK.bytes
  const messageBytes = wait.lane.bytes / wait.lane.queue.length
  return Math.min(
    GROWTH_PER_TICK.bytes,
    GROWTH_PER_TICK.messages * messageBytes,
    outbox.spareBytes(GUESS_QUEUE_SHARE),
  )
}
