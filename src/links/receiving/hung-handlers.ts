/**
 * Finds the handler calls that keep their places long after their signals have aborted. Such a place is
 * not freed, since `concurrency` would then limit nothing.
 *
 * Callers get the frame `hung`. Without it, they could not tell this worker from a busy one.
 */
import type { LinkEnvironment } from '../context.ts'
import { FRAME } from '../frames/protocol.ts'
import type { Call, Caller } from './call.ts'
import { STUCK_TICKS } from './stuck-topics.ts'

/** While so many topics have hung calls, callers are told of no further one. */
const MAX_ANNOUNCED_TOPICS = 100

type CallerLink = Pick<Caller, 'send'> & { readonly state: string }

export class HungHandlers {
  readonly #environment: LinkEnvironment
  /** The ticks since each abort. The limits on running handlers bound it. */
  readonly #aborted = new Map<Call, number>()
  /** The links that have been told of each topic. */
  readonly #announced = new Map<string, WeakSet<CallerLink>>()

  constructor(environment: LinkEnvironment) {
    this.#environment = environment
  }

  /** The number of hung calls, by topic. */
  count(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const [call, ticks] of this.#aborted) {
      const { topic } = call.frame
      if (ticks >= STUCK_TICKS) counts.set(topic, (counts.get(topic) ?? 0) + 1)
    }
    return counts
  }

  onAborted(call: Call): void {
    if (hasPlace(call) && !this.#aborted.has(call)) this.#aborted.set(call, 0)
  }

  onReleased(call: Call): void {
    this.#aborted.delete(call)
  }

  tick(links: Iterable<CallerLink>): void {
    if (this.#aborted.size + this.#announced.size === 0) return
    for (const [call, ticks] of this.#aborted) {
      this.#aborted.set(call, ticks + 1)
      // Ordinary requests form a backlog, of which `StuckTopics` warns.
      if (ticks + 1 === STUCK_TICKS && call.isJob) this.#environment.handlerHung(call.frame.topic)
    }
    const counts = this.count()
    for (const topic of counts.keys())
      if (!this.#announced.has(topic) && this.#announced.size < MAX_ANNOUNCED_TOPICS)
        this.#announced.set(topic, new WeakSet())
    for (const [topic, told] of this.#announced) {
      const isHung = counts.has(topic)
      for (const link of links) {
        if (link.state === 'connecting' || told.has(link) === isHung) continue
        told.add(link)
        link.send(FRAME.hung, counts.get(topic) ?? 0, topic)
      }
      if (!isHung) this.#announced.delete(topic)
    }
  }
}

/** The calls of a closed subscription take no place. */
function hasPlace({ running, orphan }: Call): boolean {
  return running > 0 && orphan === undefined
}
