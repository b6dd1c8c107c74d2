/**
 * The latest events that an attached process has sent. If the host process is killed before it has
 * broadcast them, they are given to the next one, with their original sequence numbers.
 */
import type { AcceptedEvent } from '../../src/mail/commands.ts'
import { Fifo } from '../../src/util/fifo.ts'

/** Beyond these limits the oldest events are dropped. Gossip has sent them long before. */
const MAX_AGE_MS = 10_000
const MAX_EVENTS = 1_024

export class AcceptedEvents {
  readonly #events = new Fifo<{ event: AcceptedEvent; at: number }>()

  add(event: AcceptedEvent, now: number): void {
    this.#events.push({ event, at: now })
    while (this.#events.length > MAX_EVENTS || now - (this.#events.first?.at ?? now) > MAX_AGE_MS)
      this.#events.shift()
  }

  get all(): AcceptedEvent[] {
    return [...this.#events].map(({ event }) => event)
  }
}

export function isAcceptedEvent(value: unknown): value is AcceptedEvent {
  return typeof value === 'object' && value !== null && 'lamportTime' in value && 'message' in value
}
