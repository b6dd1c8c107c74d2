/**
 * Waits until `members()` of every process of this member shows an event. A draining member asks for
 * that before it closes its server.
 */
import { BoundedMap } from '../../util/bounded-map.ts'
import type { Delivery } from './delivery.ts'

/** Beyond this the oldest is dropped, and its member asks again. */
const MAX_BARRIERS = 1_024

interface Barrier {
  readonly through: number
  readonly done: () => void
  /** The mirror update that each process has to confirm. Undefined until the event has been delivered. */
  updates?: Map<Delivery, number>
}

export class MirrorBarriers {
  readonly #waiting = new BoundedMap<string, Barrier>(MAX_BARRIERS)

  get isEmpty(): boolean {
    return this.#waiting.size === 0
  }

  /** `through` is the number of the event. A repeated request has the same `key`, and changes nothing. */
  add(key: string, through: number, done: () => void): void {
    if (!this.#waiting.has(key)) this.#waiting.set(key, { through, done })
  }

  /** `delivered`: the number of the last event that the deliveries have got. */
  advance(deliveries: readonly Delivery[], delivered: number): void {
    for (const [key, barrier] of this.#waiting) {
      if (barrier.through > delivered) continue
      barrier.updates ??= new Map(deliveries.map((delivery) => [delivery, delivery.syncMirror()]))
      const { updates } = barrier
      if (!deliveries.every((delivery) => delivery.appliedUpdate >= (updates.get(delivery) ?? 0))) continue
      this.#waiting.delete(key)
      barrier.done()
    }
  }
}
