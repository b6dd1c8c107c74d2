/**
 * Events from the state of a Serf agent, which has only their name and payload. The original may
 * still arrive, with its sender and sequence number. A copy therefore waits briefly for it, and
 * afterwards counts as the same event.
 */
import type { SeenEvent } from '../../mail/event-records.ts'
import { Fifo } from '../../util/fifo.ts'
import { isSame } from './event-buffer.ts'

/**
 * After a partition, most originals arrived within 5 s. That is little next to the 30 s between
 * states.
 */
const HOLD_MS = 5_000
/** Beyond this, the oldest copy is evicted, and delivered if it is still waiting. */
const MAX_COPIES = 4_096

export interface EventCopy {
  readonly event: SeenEvent
  readonly lamportTime: number
  readonly until: number
  /** `claimed`: the original has arrived. */
  state: 'waiting' | 'delivered' | 'claimed'
}

export class EventCopies {
  readonly #all = new Fifo<EventCopy>()
  readonly #byTime = new Map<number, EventCopy[]>()
  /** The entries of `#all` that may still be waiting, in order. */
  readonly #waiting = new Fifo<EventCopy>()

  add(event: SeenEvent, lamportTime: number, now: number, state: 'waiting' | 'delivered'): void {
    const copy: EventCopy = { event, lamportTime, until: now + HOLD_MS, state }
    this.#all.push(copy)
    if (state === 'waiting') this.#waiting.push(copy)
    const same = this.#byTime.get(lamportTime)
    if (same === undefined) this.#byTime.set(lamportTime, [copy])
    else same.push(copy)
    if (this.#all.length > MAX_COPIES) this.#forgetOldest()
  }

  /**
   * The original has arrived. Returns whether the application already has it; undefined if there
   * was no copy.
   */
  claim(event: SeenEvent, lamportTime: number): 'waiting' | 'delivered' | undefined {
    const copy = this.#byTime
      .get(lamportTime)
      ?.find((one) => one.state !== 'claimed' && isSame(one.event, event))
    if (copy === undefined) return undefined
    const state = copy.state === 'delivered' ? 'delivered' : 'waiting'
    copy.state = 'claimed'
    return state
  }

  get wakeAt(): number {
    return this.#waiting.first?.until ?? Number.POSITIVE_INFINITY
  }

  /** Takes the next copy whose original did not arrive. */
  take(now: number): EventCopy | undefined {
    for (
      let copy = this.#waiting.first;
      copy !== undefined && copy.until <= now;
      copy = this.#waiting.first
    ) {
      this.#waiting.shift()
      if (copy.state !== 'waiting') continue
      copy.state = 'delivered'
      return copy
    }
    return undefined
  }

  #forgetOldest(): void {
    const oldest = this.#all.shift()
    if (oldest === undefined) return
    const left = (this.#byTime.get(oldest.lamportTime) ?? []).filter((copy) => copy !== oldest)
    if (left.length === 0) this.#byTime.delete(oldest.lamportTime)
    else this.#byTime.set(oldest.lamportTime, left)
  }
}
