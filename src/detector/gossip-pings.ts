/**
 * Pings that gossip requests during a join.
 * Gossip gets a mail for each ack. It pings again by itself, so these pings have no timeout.
 */
import type { ToDetector } from '../actors/mail.ts'
import type { DetectorContext } from './context.ts'

/** Pings that wait for an ack. Beyond it the oldest is forgotten. */
const MAX_PENDING_PINGS = 256

export class GossipPings {
  readonly #context: DetectorContext
  readonly #waiting = new Set<number>()
  /**
   * Whether gossip gets a mail when a peer pings this node by name. Such a ping shows that the peer
   * has this node in its table.
   */
  #isPingAwaited = false

  constructor(context: DetectorContext) {
    this.#context = context
  }

  send({ number, name, ip, port }: Extract<ToDetector, { type: 'ping' }>): void {
    const { pings, environment } = this.#context
    this.#isPingAwaited = true
    const seqNo = pings.send(
      { name, ip, port },
      {
        onAck: () => {
          this.#waiting.delete(seqNo)
          environment.gossip.send({ type: 'ping-acked', number })
        },
      },
    )
    this.#waiting.add(seqNo)
    if (this.#waiting.size > MAX_PENDING_PINGS) this.#forgetOldest()
  }

  /**
   * A peer has pinged this node by this name, which may be empty. Gossip gets one mail after
   * each ping of its own.
   */
  onPinged(name: Uint8Array): void {
    if (!this.#isPingAwaited || name.length === 0) return
    this.#isPingAwaited = false
    this.#context.environment.gossip.send({ type: 'pinged' })
  }

  #forgetOldest(): void {
    const [oldest] = this.#waiting
    this.#waiting.delete(oldest)
    this.#context.pings.forget(oldest)
  }
}
