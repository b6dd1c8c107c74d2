/**
 * The ping of a probe and its ack carry a digest of the sender's member list. Gossip maintains the
 * digest, and the detector has a copy, so an ack waits for nothing.
 *
 * Gossip gets a mail for each difference, and for the first agreement after one. A cluster at rest
 * causes no mail. `gossip/push-pull/list-comparison.ts` decides what follows.
 */
import { TokenBucket } from '../util/rate-limits.ts'
import { NO_DIGEST, type Ping, writeAck } from '../wire/messages/pings.ts'
import type { DetectorContext } from './context.ts'

/** Further differences are not reported. A lasting one shows again. */
const MAX_REPORTS_PER_SECOND = 20

export class ListDigests {
  readonly #context: DetectorContext
  readonly #reports = new TokenBucket(MAX_REPORTS_PER_SECOND, MAX_REPORTS_PER_SECOND)
  #hasDiffered = false
  own = NO_DIGEST

  constructor(context: DetectorContext) {
    this.#context = context
  }

  /** A ping with the digest, unless long names and small packets leave no room for it. */
  pingTo(name: Uint8Array, seqNo: number): Uint8Array {
    const { self, pings, packetSender } = this.#context
    const ping = self.ping(seqNo, name, pings.newestEvents, undefined, this.own)
    return ping.length <= packetSender.maxMessageBytes ? ping : self.ping(seqNo, name, pings.newestEvents)
  }

  /** The ack has a digest only if the ping has one. The smallest packet has room for it. */
  ackOf({ seqNo, confirm, digest }: Ping, payload: Uint8Array | null): Uint8Array {
    if (confirm !== undefined) return writeAck(seqNo, payload, { confirm: true })
    return writeAck(seqNo, payload, digest === undefined ? undefined : { digest: this.own })
  }

  /** A ping or an ack of this member has arrived. */
  onDigest(name: Uint8Array, digest = NO_DIGEST): void {
    if (digest === NO_DIGEST) return
    if (digest === this.own ? this.#hasDiffered : this.#reports.take(this.#context.clock.now))
      this.#report(name, digest)
  }

  /** Pings a member for its digest, and reports an agreement too. */
  request(row: number, instance: number): void {
    const { probeList, pings, packetSender } = this.#context
    const peer = probeList.find(row, instance)
    if (peer === undefined) return
    const seqNo = pings.expectAck({
      onAck: ({ digest }) => this.#report(peer.name, digest),
      onTimeout: () => undefined,
    })
    packetSender.sendWithBroadcasts(this.pingTo(peer.name, seqNo), peer.ip, peer.port)
  }

  #report(name: Uint8Array, digest = NO_DIGEST): void {
    if (digest === NO_DIGEST || this.own === NO_DIGEST) return
    const difference = (digest ^ this.own) >>> 0
    this.#hasDiffered = difference !== 0
    this.#context.environment.gossip.send({ type: 'list-compared', name: new Uint8Array(name), difference })
  }
}
