/**
 * Holds events until the snapshot has their Lamport times. Without this, the application could
 * get an event again after a crash. Writing to the file is enough, since what is written
 * survives the process.
 *
 * A slow disk delays events for 250 ms at most. After it, or with more than 8 MiB, they go on
 * without the snapshot and are counted.
 */

import type { Clock, TimedPart } from '../../actors/actor.ts'
import type { ToDispatch } from '../../actors/mail.ts'
import type { Counters } from '../../util/counters.ts'

type Events = Extract<ToDispatch, { type: 'events' }>

const MAX_WAIT_MS = 250
const MAX_BYTES = 8 * 1024 * 1024

interface HeldEvents {
  events: Events
  /** The line of the snapshot that must be written first. */
  line: number
  until: number
}

export class SnapshotGate implements TimedPart {
  readonly #clock: Clock
  readonly #counters: Counters
  readonly #pass: (events: Events) => void
  #held: HeldEvents[] = []
  #bytes = 0
  /** The last line that was written. */
  #written = 0

  constructor(clock: Clock, counters: Counters, pass: (events: Events) => void) {
    this.#clock = clock
    this.#counters = counters
    this.#pass = pass
  }

  /**
   * Events go on when this line of the snapshot is written, and all events before them
   * have gone on.
   */
  add(events: Events, line: number): void {
    if (this.#held.length === 0 && line <= this.#written) return this.#pass(events)
    this.#held.push({ events, line, until: this.#clock.now + MAX_WAIT_MS })
    this.#bytes += events.bytes.length
    if (this.#bytes > MAX_BYTES) this.#giveUp(this.#held.length)
  }

  /** The snapshot has written all lines up to this one, or has given them up. */
  written(line: number): void {
    this.#written = Math.max(this.#written, line)
    this.#release(this.#countWhile(({ line: needed }) => needed <= this.#written))
  }

  get wakeAt(): number {
    return this.#held[0]?.until ?? Number.POSITIVE_INFINITY
  }

  wake(): void {
    const { now } = this.#clock
    if (now >= this.wakeAt) this.#giveUp(this.#countWhile(({ until }) => until <= now))
  }

  /** Number of events at the start of the queue that fulfil the condition. */
  #countWhile(condition: (held: HeldEvents) => boolean): number {
    const end = this.#held.findIndex((held) => !condition(held))
    return end < 0 ? this.#held.length : end
  }

  /** Events go on although the snapshot does not have them. */
  #giveUp(count: number): void {
    this.#counters.add('folkmoot.snapshot.not-awaited', count)
    this.#release(count)
  }

  #release(count: number): void {
    for (const { events } of this.#held.splice(0, count)) {
      this.#bytes -= events.bytes.length
      this.#pass(events)
    }
  }
}
