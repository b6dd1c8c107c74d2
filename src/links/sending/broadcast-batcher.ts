/**
 * Batches broadcasts, which cost a write and a wake-up for each subscriber. While a process
 * publishes to many subscribers without a pause, its messages are held briefly, so that several
 * share a write. Any other write on a link also sends its held messages.
 */
import type { Link } from '../connection/link.ts'
import type { LinkEnvironment } from '../context.ts'

/** Smaller broadcasts are never held: the delay would be several times the latency, for a small saving. */
const MIN_SUBSCRIBERS = 8
const MAX_HOLD_MS = 2
/** A queue of this size is worth a write. */
export const MAX_HELD_BYTES = 64 * 1024

export class BroadcastBatcher {
  readonly #environment: LinkEnvironment
  #held: Set<Link> | undefined
  /**
   * When the last broadcast to many subscribers was sent. Time spent in writes is added, so that it
   * does not look like a pause.
   */
  #lastAt = Number.NEGATIVE_INFINITY
  #isStopped = false
  #ignoreExit: (() => void) | undefined

  constructor(environment: LinkEnvironment) {
    this.#environment = environment
  }

  /** `links` have queued a broadcast, and have no other reason to write. */
  send(links: readonly Link[], subscribers: number, now: number): void {
    const isWide = subscribers >= MIN_SUBSCRIBERS && !this.#isStopped
    const mayWait = isWide && now - this.#lastAt < MAX_HOLD_MS
    for (const link of links) {
      if (mayWait) this.#hold(link)
      else link.flushSoon()
    }
    if (isWide) this.#lastAt = now
    if (isWide && !mayWait) this.#environment.defer(this.#onWritten)
  }

  get isHolding(): boolean {
    return this.#held !== undefined
  }

  /** Ends the wait of one link. */
  expedite(link: Link | undefined): void {
    if (link !== undefined && this.#held?.delete(link)) link.flushSoon()
  }

  /** Stops holding messages, or a steady publisher would never have the empty queues that a leave needs. */
  stop(): void {
    this.#isStopped = true
    this.#ignoreExit?.()
    this.#release()
  }

  #hold(link: Link): void {
    if (this.#held === undefined) this.#environment.timer(MAX_HOLD_MS, this.#release)
    this.#ignoreExit ??= this.#environment.onExit?.(this.#release)
    this.#held ??= new Set()
    this.#held.add(link)
  }

  readonly #release = (): void => {
    const startedAt = this.#environment.now()
    const held = this.#held ?? []
    this.#held = undefined
    for (const link of held) link.flush()
    this.#lastAt += this.#environment.now() - startedAt
  }

  readonly #onWritten = (): void => {
    this.#lastAt = this.#environment.now()
  }
}
