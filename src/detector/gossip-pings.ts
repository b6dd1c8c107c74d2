/**
 * Pings that gossip requests during a join. Gossip receives a mail for each ack. It retries by
 * itself, so these pings have no timeout. It also hears of the pings that show that a peer lists this node.
 */
import type { ToDetector } from '../mail/mail.ts'
import type { Ping } from '../wire/messages/pings.ts'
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
  /** Whether the first packet came while this node listed nobody. Gossip can add peers before the first ping. */
  #wasAlone: boolean | undefined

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

  onPacket(): void {
    this.#wasAlone ??= this.#context.probeList.peers === 0
  }

  /** A peer has pinged this node from this address. A ping without a name says nothing about its list. */
  onPinged({ node, sourceNode }: Ping, ip: string, port: number): void {
    if (node.length === 0) return
    const { environment } = this.#context
    if (this.#isPingAwaited) environment.gossip.send({ type: 'pinged' })
    else if (this.#wasAlone && sourceNode.length > 0)
      environment.gossip.send({ type: 'pinged-alone', name: new Uint8Array(sourceNode), ip, port })
    this.#isPingAwaited = false
    this.#wasAlone = false
  }

  #forgetOldest(): void {
    const [oldest] = this.#pending
    this.#pending.delete(oldest)
    this.#context.pings.forget(oldest)
  }
}
