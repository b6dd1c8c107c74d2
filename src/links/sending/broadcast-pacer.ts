/**
 * A broadcast costs a write and a wake-up for each subscriber. So while a process publishes to many of
 * them without a pause, its messages wait for the next ones. Any other frame of a link takes them along.
 */
import type { Link } from '../connection/link.ts'
import type { LinkEnvironment } from '../context.ts'

/** With fewer, the delay would be several times the latency, for a small saving. */
const MIN_SUBSCRIBERS = 8
const MAX_HOLD_MS = 2
/** A queue of this size is worth a write. */
export const MAX_HELD_BYTES = 64 * 1024

export class BroadcastPacer {
  readonly #environment: LinkEnvironment
  #held: Set<Link> | undefined
  /** Of the last wide broadcast, plus the time that writes have taken since, which is no pause. */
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

  /** The end of a process waits for empty queues, which a steady publisher would never have. */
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
