/**
 * Tells whether stalled handlers are among the publishers that wait outside the `handlerScope`.
 *
 * A handler that waits adds to the number of such publishers. If that number is the same as before the stalled
 * calls, the publishers are loops of the application. A handler can still wait behind such a loop, if they
 * share a lock or a queue. It then finishes as soon as the loop may add two messages.
 */
import { BoundedMap } from '../../util/bounded-map.ts'
import { NO_HANDLER } from '../connection/outbox.ts'
import type { LinkContext, Stall, StalledCall } from '../context.ts'
import type { Waiter } from './waiters.ts'

/** The first release passes the lock from the loop to a handler, and the second lets that handler finish. */
const TRIAL_RELEASES = 2
/** More would be a noticeable part of the usual queue. */
const MAX_TRIAL_BYTES = 256 * 1_024
/** A chain that returns to this process counts its stalled handlers, and those of the subscriber. */
const MIN_RETURNING_CHAIN_LENGTH = 2
/** The oldest topic is forgotten, and gets another trial. */
const MAX_TRIED_TOPICS = 1_024

export class ApplicationLoops {
  readonly #context: LinkContext
  /** The calls that may be waiting in `publish()`. They stay here if a loop beside them ends. */
  readonly #possiblePublishers = new WeakSet<StalledCall>()
  /** The result of each topic's only trial. */
  readonly #isBehindLoop = new BoundedMap<string, boolean>(MAX_TRIED_TOPICS)

  constructor(context: LinkContext) {
    this.#context = context
  }

  /** Whether only loops are waiting, and the stalled calls are not known to depend on them. */
  areUnrelatedTo({ topic, runningCalls }: Stall): boolean {
    if (this.#isBehindLoop.get(topic)) return false
    const calls = runningCalls()
    for (const call of calls)
      if (call.waitsAtStart !== this.#context.unscopedWaits) this.#possiblePublishers.add(call)
    return calls.length > 0 && !calls.some((call) => this.#possiblePublishers.has(call))
  }

  /** Releases the loops that may be part of a cycle, unless the topic has had its trial. Returns whether it will. */
  startTrial(stall: Stall, waiters: readonly Waiter[]): boolean {
    const { topic } = stall
    const loops = waiters.filter(needsTrial)
    if (loops.length === 0 || this.#isBehindLoop.has(topic)) return false
    // Only promise callbacks run between these steps, so a call that waits for a timer or for I/O cannot finish.
    const { defer } = this.#context.environment
    let calls: readonly StalledCall[] = []
    this.#isBehindLoop.set(topic, false)
    defer(() => {
      calls = stall.runningCalls().filter(({ isDone }) => !isDone)
    })
    for (let i = 0; i < TRIAL_RELEASES; i++) defer(() => releaseOnce(loops, topic))
    defer(() => {
      if (calls.some(({ isDone }) => isDone)) this.#isBehindLoop.set(topic, true)
    })
    return true
  }
}

function needsTrial({ isUnrelatedLoop, wait: { lane, bytes } }: Waiter): boolean {
  const mayCloseCycle = isUnrelatedLoop && lane.cycle.chain.possible >= MIN_RETURNING_CHAIN_LENGTH
  return mayCloseCycle && TRIAL_RELEASES * bytes <= MAX_TRIAL_BYTES
}

function releaseOnce(loops: readonly Waiter[], stalledTopic: string): void {
  for (const loop of loops) {
    const { lane } = loop.wait
    const wait = lane.waitOf(stalledTopic) ?? lane.waitOf(NO_HANDLER)
    if (wait !== undefined) loop.outbox.release(wait, 0)
  }
}
