/**
 * What this process has published lately. A new member can have joined and subscribed before this one
 * lists it, and must learn that it has missed those messages.
 */
import type { Member } from '../../mail/member.ts'
import { type Audience, EVERYONE } from './audience.ts'
import { ANY_TOPIC } from './skipped-topics.ts'

/**
 * How long broadcasts are remembered: two push/pull intervals, after which even a member that
 * missed all gossip knows the newcomer.
 */
const MAX_AGE_MS = 60_000
/**
 * Beyond `MAX_TOPICS`, a broadcast is recorded as if it were on every topic. Beyond
 * `MAX_FILTERS_PER_TOPIC`, the oldest remaining filter is widened to every member.
 */
const MAX_TOPICS = 1_024
const MAX_FILTERS_PER_TOPIC = 8

interface Broadcast {
  at: number
  audience: Audience
}

export class RecentBroadcasts {
  /** The newest one comes first. */
  readonly #byTopic = new Map<string, Broadcast[]>()

  get isEmpty(): boolean {
    return this.#byTopic.size === 0
  }

  add(topic: string, at: number, audience: Audience): void {
    const known = this.#byTopic.get(topic)
    if (known?.[0].audience.key === audience.key) known[0].at = at
    else if (known === undefined && this.#byTopic.size >= MAX_TOPICS && topic !== ANY_TOPIC)
      this.add(ANY_TOPIC, at, audience)
    else if (known === undefined || audience === EVERYONE) this.#byTopic.set(topic, [{ at, audience }])
    else {
      const broadcasts = [{ at, audience }, ...known.filter((one) => one.audience.key !== audience.key)]
      if (broadcasts.splice(MAX_FILTERS_PER_TOPIC).length > 0)
        broadcasts[MAX_FILTERS_PER_TOPIC - 1].audience = EVERYONE
      this.#byTopic.set(topic, broadcasts)
    }
  }

  /** For each topic, the time of the last broadcast since `since` whose audience includes this member. */
  missedBy(member: Member, since: number): Map<string, number> {
    const missed = new Map<string, number>()
    for (const [topic, broadcasts] of this.#byTopic) {
      const last = broadcasts.find(({ at, audience }) => at >= since && audience.includes(member))
      if (last !== undefined) missed.set(topic, last.at)
    }
    return missed
  }

  expire(now: number): void {
    for (const [topic, [{ at }]] of this.#byTopic) if (now - at > MAX_AGE_MS) this.#byTopic.delete(topic)
  }
}
