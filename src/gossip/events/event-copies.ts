/**
 * Events that came with the state of a Serf agent, which has only their name and payload. The event
 * itself may still come, with its sender and number. So a copy waits for it for a moment, and
 * counts as the same event afterwards.
 */
import type { SeenEvent } from '../../actors/event-records.ts'
import { Fifo } from '../../util/fifo.ts'
import { isSame } from './event-buffer.ts'

/**
 * Milliseconds for which a copy waits. After a cut, most events came within 5 s. States come every
 * half a minute, so this is little.
 */
const HOLD_MS = 5_000
/**
 * Copies that are remembered. Beyond it the oldest is forgotten. If it still waits, it is
 * delivered.
 */
const MAX_COPIES = 4_096

export interface EventCopy {
  readonly event: SeenEvent
  readonly lamportTime: number
  readonly until: number
  /** `claimed`: the event itself has come. */
  state: 'waiting' | 'delivered' | 'claimed'
}

export class EventCopies {
  readonly #all = new Fifo<EventCopy>()
  readonly #byTime = new Map<number, EventCopy[]>()
  /** Those of `#all` that may still wait, in their order. */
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
   * The event itself has come. Returns whether the application has it already; undefined if there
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

  /** Takes the next copy whose event did not come. */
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
