/**
 * The user events that an attached process has received. It names them when it attaches again. If
 * it continues the member itself, it goes on after them, and has those that the others may lack.
 */
import { type EventPosition, HeardEvents } from '../actors/event-position.ts'
import type { EventDelivery } from '../actors/mail.ts'
import { RecentEvents } from '../dispatch/delivery/recent-events.ts'

export class ReceivedEvents {
  readonly #heard: HeardEvents
  readonly #recent: RecentEvents
  readonly #clock: { readonly now: number }
  readonly #attachedAt: number

  /** `first`: earlier events, by their Lamport times, are from before this process came. */
  constructor(first: number, clock: { readonly now: number }) {
    this.#heard = new HeardEvents({ first, next: first, series: [] })
    this.#recent = new RecentEvents(clock)
    this.#clock = clock
    this.#attachedAt = clock.now
  }

  get position(): EventPosition {
    return { ...this.#heard.position, ageMs: this.#clock.now - this.#attachedAt }
  }

  /** The last events, as packed records. */
  get recent(): Uint8Array {
    return this.#recent.records()
  }

  add(delivery: EventDelivery): void {
    this.#heard.addAll(delivery, (event) => this.#recent.add(event))
  }
}
