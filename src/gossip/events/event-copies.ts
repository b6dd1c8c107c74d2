/**
 * A copy is an event from the push/pull state of a Serf agent, which drops the sender and the
 * sequence number. The original event may still arrive with both, and then counts as the same
 * event. A copy must not be delivered out of its sender's order, so its Lamport time decides:
 *
 *     a missing event may have that time    the copy waits until the repair has ended
 *     a skipped event may have it           the copy is dropped
 *     otherwise                             the copy is delivered after a short wait
 */
import type { SeenEvent } from '../../mail/event-records.ts'
import { Fifo } from '../../util/fifo.ts'
import { isSame } from './event-buffer.ts'
import type { EventOrder } from './event-order.ts'

/**
 * The ticks for which a copy waits for its original. After a partition, most originals arrive
 * within 5 s, which is short compared with the 30 s between push/pulls. The wait counts ticks, so
 * that it does not expire while this thread gets no CPU time.
 */
const HOLD_TICKS = 10
const TICK_MS = 500
/** Beyond this, the oldest copy is evicted, and dropped if it is still waiting. */
const MAX_COPIES = 4_096

export interface EventCopy {
  readonly event: SeenEvent
  readonly lamportTime: number
  readonly untilTick: number
  /** `claimed`: the original has arrived. */
  state: 'waiting' | 'delivered' | 'claimed'
}

export class EventCopies {
  wakeAt = Number.POSITIVE_INFINITY
  readonly #order: EventOrder
  readonly #all = new Fifo<EventCopy>()
  readonly #byTime = new Map<number, EventCopy[]>()
  /** The entries of `#all` that may still be waiting, in order. */
  readonly #waiting = new Fifo<EventCopy>()
  #ticks = 0

  constructor(order: EventOrder) {
    this.#order = order
  }

  add(event: SeenEvent, lamportTime: number, now: number, state: 'waiting' | 'delivered'): void {
    const copy: EventCopy = { event, lamportTime, untilTick: this.#ticks + HOLD_TICKS, state }
    this.#all.push(copy)
    if (state === 'waiting') {
      this.#waiting.push(copy)
      this.wakeAt = Math.min(this.wakeAt, now + TICK_MS)
    }
    const same = this.#byTime.get(lamportTime)
    if (same === undefined) this.#byTime.set(lamportTime, [copy])
    else same.push(copy)
    if (this.#all.length > MAX_COPIES) this.#forgetOldest()
  }

  /**
   * Matches an original event with its copy. Returns `delivered` if the application already has the
   * copy, and undefined if there is no copy.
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

  /** Takes the copies whose originals did not arrive. */
  take(now: number): EventCopy[] {
    if (now < this.wakeAt) return []
    this.#ticks += 1
    const due: EventCopy[] = []
    for (let copy = this.#waiting.first; copy !== undefined; copy = this.#waiting.first) {
      const isWaiting = copy.state === 'waiting'
      if (isWaiting && (copy.untilTick > this.#ticks || this.#order.mayLack(copy.lamportTime))) break
      this.#waiting.shift()
      if (!isWaiting || this.#order.mayHaveSkipped(copy.lamportTime)) continue
      copy.state = 'delivered'
      due.push(copy)
    }
    this.wakeAt = this.#waiting.length > 0 ? now + TICK_MS : Number.POSITIVE_INFINITY
    return due
  }

  #forgetOldest(): void {
    const oldest = this.#all.shift()
    if (oldest === undefined) return
    if (this.#waiting.first === oldest) this.#waiting.shift()
    const left = (this.#byTime.get(oldest.lamportTime) ?? []).filter((copy) => copy !== oldest)
    if (left.length === 0) this.#byTime.delete(oldest.lamportTime)
    else this.#byTime.set(oldest.lamportTime, left)
  }
}
