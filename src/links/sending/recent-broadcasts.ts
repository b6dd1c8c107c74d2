/**
 * What this process has published lately. A new member can have joined and subscribed before this one
 * lists it, and must learn that it has missed those messages.
 */
import type { Member } from '../../mail/member.ts'
import { ANY_TOPIC } from './skipped-topics.ts'

/** Two push/pulls, by which even a member that has missed all gossip lists the newcomer. */
const MAX_AGE_MS = 60_000
/** A further topic counts as every topic. With a further filter, the oldest counts as selecting every member. */
const MAX_TOPICS = 1_024
const MAX_FILTERS_PER_TOPIC = 8

/** Whether the filter of a broadcast selects a member. */
export type Selects = (name: string) => boolean

interface Broadcast {
  at: number
  /** The same list means the same receivers. */
  to: readonly Member[]
  selects: Selects | undefined
}

export class RecentBroadcasts {
  /** The newest one comes first. */
  readonly #byTopic = new Map<string, Broadcast[]>()

  get isEmpty(): boolean {
    return this.#byTopic.size === 0
  }

  add(topic: string, at: number, to: readonly Member[], selects: Selects | undefined): void {
    const known = this.#byTopic.get(topic)
    const newest = known?.[0]
    if (newest?.to === to && (selects === undefined) === (newest.selects === undefined)) newest.at = at
    else if (known === undefined && this.#byTopic.size >= MAX_TOPICS && topic !== ANY_TOPIC)
      this.add(ANY_TOPIC, at, to, selects)
    else if (known === undefined || selects === undefined) this.#byTopic.set(topic, [{ at, to, selects }])
    else if (known.unshift({ at, to, selects }) > MAX_FILTERS_PER_TOPIC) {
      known.pop()
      known[known.length - 1].selects = undefined
    }
  }

  /** When a member would last have received each topic, if that was after `since`. */
  missedBy(name: string, since: number): Map<string, number> {
    const missed = new Map<string, number>()
    for (const [topic, broadcasts] of this.#byTopic) {
      const last = broadcasts.find(({ at, selects }) => at >= since && selects?.(name) !== false)
      if (last !== undefined) missed.set(topic, last.at)
    }
    return missed
  }

  expire(now: number): void {
    for (const [topic, [{ at }]] of this.#byTopic) if (now - at > MAX_AGE_MS) this.#byTopic.delete(topic)
  }
}
