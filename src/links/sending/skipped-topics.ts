/**
 * The topics on which messages were withheld from a peer because it did not subscribe. That may have
 * been outdated, so they are remembered until a sync shows that no subscription was on its way.
 */
import { echoedSerial, FIRST_SERIAL, serialOnWire } from '../frames/serial-numbers.ts'

/** Beyond this, every topic counts as skipped until the next sync. */
const MAX_TOPICS = 1_024
/** Stands for every topic. No real one is empty. */
export const ANY_TOPIC = ''
const BEFORE_FIRST_LINK = Symbol()

export class SkippedTopics {
  /**
   * For each skipped topic, the number of the first sync after its last skipped message. The reply
   * to that sync clears it.
   */
  readonly #syncOf = new Map<string | typeof BEFORE_FIRST_LINK, number>()
  /** The topics that were skipped after their last `skipped` frame on the current link. */
  readonly #unannounced = new Set<string>()
  #nextSync = FIRST_SERIAL
  #pendingSync = 0

  get isEmpty(): boolean {
    return this.#syncOf.size === 0
  }

  /** Whether a topic was skipped after the last sync was started, or that sync was lost with its link. */
  get needsSync(): boolean {
    for (const sync of this.#syncOf.values()) if (sync > this.#pendingSync) return true
    return false
  }

  add(topic: string): void {
    const key = this.#syncOf.size < MAX_TOPICS ? topic : ANY_TOPIC
    this.#syncOf.set(key, this.#nextSync)
    this.#unannounced.add(key)
  }

  /** The topic of the `skipped` frame that must precede the next message of this topic, if any. */
  takeAnnouncement(topic: string): string | undefined {
    if (this.#unannounced.size === 0) return undefined
    if (this.#unannounced.delete(topic)) return topic
    return this.#unannounced.delete(ANY_TOPIC) ? ANY_TOPIC : undefined
  }

  /**
   * Records that messages of any topic were published before this process was discovered. It sends
   * `overdue` if it had subscribed by then.
   */
  addUnknown(): void {
    this.#syncOf.set(BEFORE_FIRST_LINK, this.#nextSync)
  }

  includesAny(topics: Pick<ReadonlySet<string>, 'has' | 'size'>): boolean {
    for (const topic of this.#syncOf.keys())
      if (topic === ANY_TOPIC ? topics.size > 0 : topic !== BEFORE_FIRST_LINK && topics.has(topic))
        return true
    return false
  }

  clear(): void {
    this.#syncOf.clear()
    this.#unannounced.clear()
  }

  /** Starts a sync, and returns its number for the `watch` frame. Never 0, which means no sync. */
  startSync(): number {
    this.#pendingSync = this.#nextSync
    this.#nextSync += serialOnWire(this.#nextSync + 1) === 0 ? 2 : 1
    return serialOnWire(this.#pendingSync)
  }

  onLinkEnded(): void {
    this.#pendingSync = 0
    this.#unannounced.clear()
  }

  onSynced(echo: number): void {
    const sync = echoedSerial(echo, this.#nextSync) ?? 0
    for (const [topic, first] of this.#syncOf) {
      if (first > sync) continue
      this.#syncOf.delete(topic)
      if (topic !== BEFORE_FIRST_LINK) this.#unannounced.delete(topic)
    }
  }
}
