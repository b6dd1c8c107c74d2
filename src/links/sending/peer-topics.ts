/**
 * The topics of the process that a link reaches. They arrive on that link, but a new one also comes
 * ahead of the next request or message on the opposite link, which could otherwise overtake it.
 */

import { isSerialReached } from '../frames/serial-numbers.ts'

interface Early {
  /** The version of the subscriptions that includes it. */
  readonly version: number
  /** What this link itself has said last: undefined for no subscription. */
  takesRequests: boolean | undefined
}

export class PeerTopics {
  readonly #takesRequests = new Map<string, boolean>()
  readonly #early = new Map<string, Early>()
  #version: number | undefined

  get size(): number {
    return this.#takesRequests.size
  }

  has(topic: string): boolean {
    return this.#takesRequests.has(topic)
  }

  /** False if the process lacks the topic, or only listens to its messages. */
  takesRequests(topic: string): boolean {
    return this.#takesRequests.get(topic) === true
  }

  /** `takesRequests` is undefined if the topic was removed. */
  onChange(topic: string, takesRequests: boolean | undefined): void {
    const early = this.#early.size === 0 ? undefined : this.#early.get(topic)
    if (early !== undefined) early.takesRequests = takesRequests
    else if (takesRequests === undefined) this.#takesRequests.delete(topic)
    else this.#takesRequests.set(topic, takesRequests)
  }

  onEarly(topic: string, takesRequests: boolean, version: number): void {
    if (this.#version !== undefined && isSerialReached(version, this.#version)) return
    const known = this.#early.get(topic) ?? { takesRequests: this.#takesRequests.get(topic) }
    this.#early.set(topic, { version, takesRequests: known.takesRequests })
    this.#takesRequests.set(topic, takesRequests)
  }

  /** The link has caught up with a version, or without one with all. Returns the topics that this has changed. */
  onVersion(version: number | undefined): string[] {
    const changed: string[] = []
    this.#version = version
    for (const [topic, early] of this.#early) {
      if (version !== undefined && !isSerialReached(early.version, version)) continue
      this.#early.delete(topic)
      this.onChange(topic, early.takesRequests)
      if (early.takesRequests === undefined) changed.push(topic)
    }
    return changed
  }
}
