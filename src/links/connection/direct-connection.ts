/**
 * The second connection of a link, between the two main threads. The dialer, and then the acceptor,
 * writes `moved` as its last frame on the first connection, and continues the same stream here. The
 * first connection stays open, since gossip ends the link by closing it. Only a retired link can outlast it.
 *
 * Either connection can overtake the other, with its bytes and with its end.
 */

import { MAX_UNREAD_LINK_BYTES } from '../../mail/link-window.ts'
import type { MemoryBudget } from '../memory-budget.ts'
import type { Wire } from './wire.ts'

/** After the end of the first connection, the last bytes may arrive here for up to 10 s. */
const MAX_LINGER_TICKS = 20

export interface MovingLink {
  /** Reads the next bytes of the stream. */
  consume(chunk: Uint8Array): void
  close(reason: string): void
}

export class DirectConnection {
  readonly wire: Wire
  /** Whether `moved` was written, and whether it was read. */
  isWriting = false
  isReading = false
  readonly #link: MovingLink
  readonly #memory: MemoryBudget
  /** What has arrived before `moved` was read. Undefined once it is passed on. */
  #early: Uint8Array[] | undefined = []
  #earlyBytes = 0
  #endReason: string | undefined
  #linger: { readonly reason: string; ticks: number; hasData: boolean } | undefined

  constructor(link: MovingLink, wire: Wire, memory: MemoryBudget) {
    this.#link = link
    this.wire = wire
    this.#memory = memory
  }

  /**
   * Whether the first connection has ended. Gossip then no longer tracks the link, so this
   * connection is only read to its end, and nothing may be confirmed on it.
   */
  get isLingering(): boolean {
    return this.#linger !== undefined
  }

  onData(chunk: Uint8Array): void {
    if (this.#linger !== undefined) this.#linger.hasData = true
    if (this.#early === undefined) return this.#link.consume(chunk)
    if (
      this.#earlyBytes + chunk.length > MAX_UNREAD_LINK_BYTES ||
      this.#memory.held.bytes > this.#memory.held.maxBytes + this.#memory.maxHeldBytes.reserve
    )
      return this.#link.close('too much has arrived during the move')
    this.#countEarly(chunk.length)
    this.#early.push(new Uint8Array(chunk))
  }

  /** The end of this connection closes the link only once the link has moved here. */
  onEnd(reason: string): void {
    this.#endReason = reason
    if (this.#early === undefined) this.#link.close(reason)
  }

  onFirstEnd(reason: string): void {
    if (!this.isReading) this.#link.close(reason)
    else this.#linger ??= { reason, ticks: 0, hasData: true }
  }

  /** Call this after each chunk of the first connection. */
  catchUp(): void {
    const early = this.#early
    if (early === undefined || !this.isReading) return
    this.#early = undefined
    this.#countEarly(-this.#earlyBytes)
    for (const chunk of early) this.#link.consume(chunk)
    if (this.#endReason !== undefined) this.#link.close(this.#endReason)
  }

  tick(): void {
    const linger = this.#linger
    if (linger === undefined) return
    if (!linger.hasData || ++linger.ticks > MAX_LINGER_TICKS) this.#link.close(linger.reason)
    linger.hasData = false
  }

  close(): void {
    this.#early = undefined
    this.#countEarly(-this.#earlyBytes)
    this.wire.destroy()
  }

  #countEarly(bytes: number): void {
    this.#earlyBytes += bytes
    this.#memory.held.bytes += bytes
  }
}
