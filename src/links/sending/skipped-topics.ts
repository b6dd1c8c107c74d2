/**
 * The topics on which messages were withheld from a peer because it did not subscribe. That may have
 * been outdated, so they are remembered until a check shows that no subscription was on its way.
 */
import { echoedSerial, FIRST_SERIAL, serialOnWire } from '../frames/serial-numbers.ts'

/** Beyond this, every topic counts as skipped until the next check. */
const MAX_TOPICS = 1_024
/** Stands for every topic. No real one is empty. */
export const ANY_TOPIC = ''
const BEFORE_FIRST_LINK = Symbol()

export class SkippedTopics {
  /**
   * For each skipped topic, the number of the first check after its last skipped message. The reply
   * to that check clears it.
   */
  readonly #checkOf = new Map<string | typeof BEFORE_FIRST_LINK, number>()
  /** The topics that were skipped after their last `skipped` frame on the current link. */
  readonly #unannounced = new Set<string>()
  #nextCheck = FIRST_SERIAL
  #pendingCheck = 0

  get isEmpty(): boolean {
    return this.#checkOf.size === 0
  }

  /** Whether a topic was skipped after the last check was started, or that check was lost with its link. */
  get isUnchecked(): boolean {
    for (const check of this.#checkOf.values()) if (check > this.#pendingCheck) return true
    return false
  }

  add(topic: string): void {
    const key = this.#checkOf.size < MAX_TOPICS ? topic : ANY_TOPIC
    this.#checkOf.set(key, this.#nextCheck)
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
    this.#checkOf.set(BEFORE_FIRST_LINK, this.#nextCheck)
  }

  includesAny(topics: Pick<ReadonlySet<string>, 'has' | 'size'>): boolean {
    for (const topic of this.#checkOf.keys())
      if (topic === ANY_TOPIC ? topics.size > 0 : topic !== BEFORE_FIRST_LINK && topics.has(topic))
        return true
    return false
  }

  clear(): void {
    this.#checkOf.clear()
    this.#unannounced.clear()
  }

  /** Starts a check, and returns its number for the `watch` frame. Never 0, which means no check. */
  startCheck(): number {
    this.#pendingCheck = this.#nextCheck
    this.#nextCheck += serialOnWire(this.#nextCheck + 1) === 0 ? 2 : 1
    return serialOnWire(this.#pendingCheck)
  }

  onLinkEnded(): void {
    this.#pendingCheck = 0
    this.#unannounced.clear()
  }

  onChecked(echo: number): void {
    const check = echoedSerial(echo, this.#nextCheck) ?? 0
    for (const [topic, first] of this.#checkOf) {
      if (first > check) continue
      this.#checkOf.delete(topic)
      if (topic !== BEFORE_FIRST_LINK) this.#unannounced.delete(topic)
    }
  }
}
