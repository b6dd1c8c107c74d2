/**
 * The rule for a stalled queue. It ends the deadlocks of handlers that wait in `publish()` for
 * each other, directly or through a lock.
 *
 * No process can tell such a cycle from a subscriber that pauses, so both are treated alike. After
 * `LONG_STALL_TICKS` without progress there is a warning. If handlers of this process are held up too, the limit
 * of the queue doubles, and again after each further `LONG_STALL_TICKS`. The usual limit returns when
 * publishers wait for a queue that moves.
 */
import { HIGH_WATER_BYTES } from './connection/outbox.ts'
import { NO_HANDLER, type PublisherWait, type PublisherWaits } from './connection/publisher-waits.ts'
import type { LinkEnvironment, Stall } from './context.ts'
import { STALL_TICKS } from './frames/protocol.ts'
import { STUCK_TICKS } from './receiving/stuck-topics.ts'
import type { Sender } from './sending/sender.ts'

/** 4 s: longer than most pauses of a subscriber, and shorter than the default timeout of a request. */
export const LONG_STALL_TICKS = 8

export class ExtraRoom {
  readonly #environment: LinkEnvironment
  readonly #sender: Sender
  readonly #scopeHandlers: (topic: string) => void

  /** `scopeHandlers` makes the later calls of a topic run in the `handlerScope`, which slows down promises. */
  constructor(environment: LinkEnvironment, sender: Sender, scopeHandlers: (topic: string) => void) {
    this.#environment = environment
    this.#sender = sender
    this.#scopeHandlers = scopeHandlers
  }

  tick(backlogs: readonly Stall[]): void {
    const stalls = backlogs.filter(({ ticks }) => ticks >= STALL_TICKS)
    const waits: PublisherWait[] = []
    for (const { name, ledger } of this.#sender.peers) {
      for (const topic of ledger.outbox.stalledTopics(LONG_STALL_TICKS))
        this.#environment.queueStalled(topic, name)
      for (const wait of ledger.outbox.waits) {
        const { stalledTicks } = wait.lane
        waits.push(wait)
        if (stalledTicks > 0 && stalledTicks % LONG_STALL_TICKS === 0)
          doubleLimit(ledger.outbox.waits, wait, stalls)
      }
    }
    if (waits.length === 0) return
    for (const { topic, onProgress } of stalls) {
      this.#scopeHandlers(topic)
      if (waits.some((wait) => isProgressOf(topic, wait))) onProgress()
    }
  }
}

function doubleLimit(waits: PublisherWaits, wait: PublisherWait, stalls: readonly Stall[]): void {
  const { lane, handlerTopic } = wait
  const limitBytes = 2 * Math.max(lane.bytes, HIGH_WATER_BYTES)
  if (handlerTopic !== NO_HANDLER || stalls.length > 0) waits.raiseLimit(lane, handlerTopic, limitBytes)
  // A handler that retries on its own topic must stay ahead of the loop that feeds it.
  if (handlerTopic === NO_HANDLER)
    for (const { topic } of stalls) waits.raiseLimit(lane, topic, limitBytes + HIGH_WATER_BYTES)
}

/** Handlers that wait for a queue that moves are not stuck, however long they take. */
function isProgressOf(topic: string, { handlerTopic, ticks, lane }: PublisherWait): boolean {
  return lane.stalledTicks < STUCK_TICKS - STALL_TICKS && (handlerTopic === topic || ticks >= STUCK_TICKS / 2)
}
