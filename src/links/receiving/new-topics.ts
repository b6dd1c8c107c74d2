/** The topics of this process in the order of their subscription, to find those that a peer may not know yet. */
import type { NewTopic } from '../context.ts'

const NONE: readonly NewTopic[] = []

export class NewTopics {
  /** The `order` of the last one that was added. */
  newest = 0
  readonly #current = new Map<string, NewTopic>()
  /** Oldest first. Removed and replaced entries stay in the array until they are the majority. */
  #all: NewTopic[] = []

  add(name: string, version: number, isForMessagesOnly: boolean): void {
    const topic = { name, order: ++this.newest, version, isForMessagesOnly }
    this.#current.set(name, topic)
    if (this.#all.push(topic) > 2 * this.#current.size) this.#compact()
  }

  delete(name: string): void {
    if (this.#current.delete(name) && this.#all.length > 2 * this.#current.size) this.#compact()
  }

  /** The topics that are newer than both `order` and `version`, oldest first. */
  after(order: number, version: number): readonly NewTopic[] {
    let first = this.#all.length
    while (first > 0 && this.#all[first - 1].order > order && this.#all[first - 1].version > version) first--
    return first === this.#all.length ? NONE : this.#all.slice(first).filter(this.#isCurrent)
  }

  #compact(): void {
    this.#all = this.#all.filter(this.#isCurrent)
  }

  readonly #isCurrent = (topic: NewTopic): boolean => this.#current.get(topic.name) === topic
}
