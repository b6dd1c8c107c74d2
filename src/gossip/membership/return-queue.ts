/**
 * The dead members that are claimed to be alive again, and wait for a ping. After a partition, every
 * member pings the whole other side, and that load must not make probes fail. So the number of pings
 * in flight starts low, doubles with each round trip, and falls back after a slow ack.
 */
import type { Clock } from '../../mail/actor.ts'
import { BoundedMap } from '../../util/bounded-map.ts'

/** Beyond this, the oldest is dropped. */
const MAX_WAITING_MEMBERS = 16_384
const MIN_WINDOW_PINGS = 2

export class ReturnQueue<Claimed> {
  readonly #clock: Clock
  readonly #slowAckMs: number
  /** Both by name. */
  readonly #waiting = new BoundedMap<string, Claimed>(MAX_WAITING_MEMBERS)
  readonly #pingedAt = new Map<string, number>()
  #window = MIN_WINDOW_PINGS

  constructor(clock: Clock, slowAckMs: number) {
    this.#clock = clock
    this.#slowAckMs = slowAckMs
  }

  add(name: string, claimed: Claimed): void {
    this.#waiting.set(name, claimed)
  }

  /** The oldest member without a ping in flight, if the window has room. */
  take(): [name: string, claimed: Claimed] | undefined {
    if (this.#pingedAt.size >= this.#window) return undefined
    for (const entry of this.#waiting) {
      if (this.#pingedAt.has(entry[0])) continue
      this.#waiting.delete(entry[0])
      return entry
    }
    return undefined
  }

  onPinged(name: string): void {
    this.#pingedAt.set(name, this.#clock.now)
  }

  onResult(name: string, isAck: boolean): void {
    const { now } = this.#clock
    const isSlow = isAck && now - (this.#pingedAt.get(name) ?? now) > this.#slowAckMs
    this.#window = isSlow ? MIN_WINDOW_PINGS : Math.min(this.#window, this.#pingedAt.size) + 1
    this.#pingedAt.delete(name)
  }
}
