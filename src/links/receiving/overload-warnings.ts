/** Warns of overloaded subscriptions that have no `concurrency`: once per topic. */
import type { LinkEnvironment, Overload } from '../context.ts'

/** Further topics cause no warning. They usually share a handler with the reported ones. */
const MAX_REPORTED_TOPICS = 10

export class OverloadWarnings {
  readonly #environment: LinkEnvironment
  readonly #reported = new Set<string>()

  constructor(environment: LinkEnvironment) {
    this.#environment = environment
  }

  report(topic: string, overload: Overload): void {
    if (this.#reported.has(topic) || this.#reported.size >= MAX_REPORTED_TOPICS) return
    this.#reported.add(topic)
    // A logger is code of the application, and must not run in the middle of a call's accounting.
    this.#environment.defer(() => this.#environment.topicOverloaded(topic, overload))
  }
}
