/**
 * What this process has published lately. A new member can have joined and subscribed before this one
 * lists it, and must learn that it has missed those messages.
 */
import type { Member } from '../../mail/member.ts'
import { type Audience, EVERYONE } from './audience.ts'
import { ANY_TOPIC } from './skipped-topics.ts'

/** Two push/pulls, by which even a member that has missed all gossip lists the newcomer. */
const MAX_AGE_MS = 60_000
/** A further topic counts as every topic. With a further filter, the oldest counts as selecting every member. */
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

  /** When a member would last have received each topic, if that was after `since`. */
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
