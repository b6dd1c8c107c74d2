/**
 * Holds events until the snapshot has their Lamport times, so that the application does not receive
 * an event again after a crash. A write without fsync is enough, since it survives the process.
 *
 * A slow disk delays events by at most 250 ms. After that, or beyond 8 MiB, they are released
 * without the snapshot and counted.
 */

import type { Clock, TimedComponent } from '../../mail/actor.ts'
import type { ToDispatch } from '../../mail/mail.ts'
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

export class SnapshotGate implements TimedComponent {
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

  /** Releases the events once this snapshot line is written and all earlier events are released. */
  add(events: Events, line: number): void {
    if (this.#held.length === 0 && line <= this.#written) return this.#pass(events)
    this.#held.push({ events, line, until: this.#clock.now + MAX_WAIT_MS })
    this.#bytes += events.bytes.length
    if (this.#bytes > MAX_BYTES) this.#giveUp(this.#held.length)
  }

  /** The snapshot has written or dropped all lines up to this one. */
  onWritten(line: number): void {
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

  /** The number of leading queued events that satisfy the condition. */
  #countWhile(condition: (held: HeldEvents) => boolean): number {
    const end = this.#held.findIndex((held) => !condition(held))
    return end < 0 ? this.#held.length : end
  }

  /** Releases events although the snapshot does not have them. */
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
