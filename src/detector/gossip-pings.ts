/**
 * Pings that gossip requests during a join. Gossip receives a mail for each ack. It retries by
 * itself, so these pings have no timeout.
 */
import type { ToDetector } from '../mail/mail.ts'
import type { DetectorContext } from './context.ts'

/** Beyond this, the oldest is evicted. */
const MAX_PENDING_PINGS = 256

export class GossipPings {
  readonly #context: DetectorContext
  readonly #pending = new Set<number>()
  /**
   * Whether to notify gossip when a peer pings this node by name, which shows that the peer lists
   * this node.
   */
  #isPingAwaited = false

  constructor(context: DetectorContext) {
    this.#context = context
  }

  send({ pingId, name, ip, port }: Extract<ToDetector, { type: 'ping' }>): void {
    const { pings, environment } = this.#context
    this.#isPingAwaited = true
    const seqNo = pings.send(
      { name, ip, port },
      {
        onAck: () => {
          this.#pending.delete(seqNo)
          environment.gossip.send({ type: 'ping-acked', pingId })
        },
      },
    )
    this.#pending.add(seqNo)
    if (this.#pending.size > MAX_PENDING_PINGS) this.#forgetOldest()
  }

  /**
   * A peer has pinged this node with this name, which may be empty. Gossip is notified once after
   * each of its own pings.
   */
  onPinged(name: Uint8Array): void {
    if (!this.#isPingAwaited || name.length === 0) return
    this.#isPingAwaited = false
    this.#context.environment.gossip.send({ type: 'pinged' })
  }

  #forgetOldest(): void {
    const [oldest] = this.#pending
    this.#pending.delete(oldest)
    this.#context.pings.forget(oldest)
  }
}
