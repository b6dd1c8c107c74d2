/**
 * Asks subscribers to take whole queues shortly before a drain or a leave runs out of time, so that the room
 * that was made for a cycle costs no messages. A drain also offers what its handlers are still forwarding.
 */
import { NEVER } from '../../util/time.ts'
import type { Link } from '../connection/link.ts'
import { NO_HANDLER, type PublisherWait } from '../connection/outbox.ts'
import type { LinkContext, Stall, StalledCall } from '../context.ts'
import { FRAME } from '../frames/protocol.ts'
import type { Sender } from '../sending/sender.ts'
import { waitersByHandler } from './waiters.ts'

/** How long before the time runs out the offers begin. A drain has yet to leave. */
const LEAD_MS = { drain: 4_000, leave: 1_000 } as const
/** For this long after a possible cycle, its extra room may be the reason why a drain is late. */
const CYCLE_BACKLOG_TICKS = 120

type Lane = PublisherWait['lane']

export class SurplusOffers {
  readonly #context: LinkContext
  readonly #sender: Sender
  /** The queues whose extra room, or whose handlers' backlog, has used up time of a drain or a leave. */
  readonly #lateLanes = new WeakSet<Lane>()
  #dueAt: number = NEVER
  #isDraining = false

  constructor(context: LinkContext, sender: Sender) {
    this.#context = context
    this.#sender = sender
  }

  get isDrainLate(): boolean {
    return this.#isDraining && this.#context.environment.now() >= this.#dueAt
  }

  /** An earlier offer would only move work to subscribers, which may be the next to end. */
  onDrain(deadlineMs: number): void {
    this.#isDraining = true
    this.#dueAt = this.#context.environment.now() + deadlineMs - Math.min(deadlineMs / 5, LEAD_MS.drain)
  }

  onLeave(timeoutMs: number): void {
    this.#dueAt = this.#context.environment.now() + timeoutMs - LEAD_MS.leave
  }

  tick(backlogs: readonly Stall[]): void {
    if (this.#dueAt === NEVER) return
    const isDue = this.#context.environment.now() >= this.#dueAt
    for (const { ledger, link } of this.#sender.peers)
      for (const lane of ledger.outbox.throttledLanes) {
        if (lane.cycle.wasRaised || hasCycleBacklog(lane)) this.#lateLanes.add(lane)
        // To repeat the offer for a queue of the usual length would end the backpressure.
        if (isDue && this.#lateLanes.delete(lane)) offerSurplus(link, lane)
      }
    // A leave does not wait for handlers, so its subscriber may not wait for the extra work either.
    if (this.isDrainLate) this.#noteForwardedLanes(backlogs)
  }

  /** A handler that is still forwarding a backlog this late would lose the rest of it at the deadline. */
  #noteForwardedLanes(backlogs: readonly Stall[]): void {
    const byHandler = waitersByHandler(this.#sender.peers)
    const mayWait = (call: StalledCall): boolean =>
      !call.isScoped && call.waitsAtStart < this.#context.unscopedWaits
    for (const { topic, ticks, runningCalls } of backlogs) {
      const waiters = byHandler.get(topic) ?? (runningCalls().some(mayWait) ? byHandler.get(NO_HANDLER) : [])
      // A call that is older than its wait may be a long job, which would only publish more.
      for (const { wait } of waiters ?? []) if (ticks <= wait.ticks) this.#lateLanes.add(wait.lane)
    }
  }
}

/** Asks the receiver to take messages before its handlers are ready for them. It takes what it has memory for. */
export function offerSurplus(link: Link | undefined, { topic, bytes }: Lane): void {
  if (bytes > 0 && link?.supports('waitChains')) link.send(FRAME.surplus, bytes, topic)
}

/** The handlers of a possible cycle also have to work off the room that its other members have got. */
function hasCycleBacklog(lane: Lane): boolean {
  return lane.cycle.ticksSinceCycle < CYCLE_BACKLOG_TICKS && lane.waitOf(NO_HANDLER) === undefined
}
