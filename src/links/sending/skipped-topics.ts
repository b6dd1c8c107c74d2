/**
 * The topics on which messages were withheld from a peer because it did not subscribe. That may have
 * been outdated, so they are remembered until a check shows that no subscription was on its way.
 */

/** Beyond this, every topic counts as skipped until the next check. */
const MAX_TOPICS = 1_024
/** Stands for every topic. No real one is empty. */
export const ANY_TOPIC = ''
const BEFORE_FIRST_LINK = Symbol()

export class SkippedTopics {
  /** The number of the first check that was started after each topic's last message. */
  readonly #checkOf = new Map<string | typeof BEFORE_FIRST_LINK, number>()
  #nextCheck = 1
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
    this.#checkOf.set(this.#checkOf.size < MAX_TOPICS ? topic : ANY_TOPIC, this.#nextCheck)
  }

  /** Messages were published before the process was known. It says if it has subscribed by then. */
  addUnknown(): void {
    this.#checkOf.set(BEFORE_FIRST_LINK, this.#nextCheck)
  }

  includesAny(topics: ReadonlySet<string>): boolean {
    for (const topic of this.#checkOf.keys())
      if (topic === ANY_TOPIC ? topics.size > 0 : topic !== BEFORE_FIRST_LINK && topics.has(topic))
        return true
    return false
  }

  clear(): void {
    this.#checkOf.clear()
  }

  /** Returns the number of the check. */
  startCheck(): number {
    this.#pendingCheck = this.#nextCheck
    return this.#nextCheck++
  }

  onLinkEnded(): void {
    this.#pendingCheck = 0
  }

  onChecked(check: number): void {
    for (const [topic, first] of this.#checkOf) if (first <= check) this.#checkOf.delete(topic)
  }
}
