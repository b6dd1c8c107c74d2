/**
 * Detects a connection that has died without a reset, as when a firewall has forgotten it.
 *
 * A blocked receiver is silent too, and must keep its link. So a silent link is compared with a new
 * connection: if the peer's main thread responds there, it would have responded on the link.
 */

import { Link } from '../connection/link.ts'
import type { LinkContext } from '../context.ts'
import { HANDSHAKE_TIMEOUT_TICKS } from '../frames/protocol.ts'

/** A link that owes a reply is checked after 3 s of silence. */
const SILENT_TICKS = 6
/** A peer that has just been unblocked gets 1.5 s or more to respond on the link as well. */
const GRACE_TICKS = 4

/** A connection that carries nothing, and only waits for the peer's first frame. */
class TestConnection extends Link {
  hasResponded = false
  ticks = 0
  readonly #onEnded: (link: Link) => void

  constructor(context: LinkContext, onEnded: (link: Link) => void) {
    super(context)
    this.#onEnded = onEnded
    this.sendHello()
  }

  onSkipped(): void {}
  retire(): void {}
  protected handle(): void {}
  protected fill(): void {}
  protected onProgress(): void {}

  protected onAuthenticated(): void {
    this.hasResponded = true
    this.close('the peer has responded')
  }

  protected onClosed(): void {
    this.ticks = 0
    this.#onEnded(this)
  }
}

export interface TestConnectionDialer {
  dial(link: Link): void
  finished(link: Link): void
}

export class SilenceMonitor {
  readonly #context: LinkContext
  readonly #dialer: TestConnectionDialer
  #testConnection: TestConnection | undefined
  #receivedBytes = 0
  #silentTicks = 0
  #ticksSinceRelied: number | undefined

  constructor(context: LinkContext, dialer: TestConnectionDialer) {
    this.#context = context
    this.#dialer = dialer
  }

  /** Whether the link has owed a reply for 3 s. */
  get isSilent(): boolean {
    return this.#silentTicks >= SILENT_TICKS
  }

  /**
   * The sender has relied on the link's list of topics. A dead link would leave that list stale
   * unnoticed, so the link is tested soon.
   */
  onRelied(): void {
    this.#ticksSinceRelied ??= 0
  }

  /** `unproven`: the link was relied on, and should now be asked for a reply. */
  tick(link: Link): 'dead' | 'unproven' | undefined {
    if (this.#isDead(link)) return 'dead'
    if (this.#ticksSinceRelied === undefined || ++this.#ticksSinceRelied < SILENT_TICKS) return undefined
    this.#ticksSinceRelied = undefined
    return 'unproven'
  }

  #isDead({ isDelivered, receivedBytes }: Link): boolean {
    if (isDelivered || receivedBytes !== this.#receivedBytes) this.reset()
    else this.#silentTicks += 1
    this.#receivedBytes = receivedBytes
    const testConnection = this.#testConnection
    if (testConnection === undefined) {
      if (this.isSilent) this.#openTestConnection()
      return false
    }
    testConnection.ticks += 1
    if (testConnection.hasResponded) return testConnection.ticks >= GRACE_TICKS
    if (testConnection.isClosed || testConnection.ticks > HANDSHAKE_TIMEOUT_TICKS) this.reset()
    return false
  }

  reset(): void {
    this.#testConnection?.close('the link is no longer checked')
    this.#testConnection = undefined
    this.#silentTicks = 0
  }

  #openTestConnection(): void {
    this.#testConnection = new TestConnection(this.#context, (link) => this.#dialer.finished(link))
    this.#dialer.dial(this.#testConnection)
  }
}
