/**
 * Pings for other members, as `memberlist.handleIndirectPing`. A peer whose ping was not answered
 * asks this node to try. The ack of the target goes back under the number of that peer and without
 * its payload. If no ack comes in time, and the peer wants to know, a nack goes back. It shows that
 * at least this node can be reached.
 *
 *     peer --- indirect ping 7 ---> this node --- ping 4711 ---> target
 *     peer <-------- ack 7 -------- this node <--- ack 4711 ---- target
 *     peer <------- nack 7 -------- this node                    no ack within `probeTimeout`
 *
 * In memberlist the nack comes when the probe of the peer is over already, with its default
 * timings. With the option `nackAt` below 1 it goes after that part of `probeTimeout`. An ack that
 * comes later still goes back.
 */
import type { TimedPart } from '../../actors/actor.ts'
import { isUnicast } from '../../wire/address.ts'
import { type IndirectPing, writeAck, writeNack } from '../../wire/messages/pings.ts'
import type { DetectorContext } from '../context.ts'
import { DeadlineQueue } from '../deadlines.ts'

/**
 * Pings for others that wait for an ack. Beyond it requests are dropped and counted: the peer has
 * other helpers. This also limits what strangers can cause.
 */
export const MAX_INDIRECT_PINGS = 1_024

export class IndirectPings implements TimedPart {
  readonly #context: DetectorContext
  /** By sequence number, as `#nacks`. */
  readonly #waiting = new Set<number>()
  readonly #nacks: DeadlineQueue

  constructor(context: DetectorContext) {
    const { clock, settings } = context
    this.#context = context
    this.#nacks = new DeadlineQueue(clock, settings.probeTimeout * settings.nackAt)
  }

  /** Pings that wait for an ack. */
  get size(): number {
    return this.#waiting.size
  }

  /**
   * Pings the target. The answer goes to the address that the request names, or else to
   * where it came from.
   */
  ping(request: IndirectPing, ip: string, port: number): void {
    const { pings, packetSender, self, counters } = this.#context
    const { seqNo: number, node: name, targetIp, sourceIp, sourcePort } = request
    const hasSource = sourceIp !== '' && sourcePort > 0
    const peer = hasSource ? { ip: sourceIp, port: sourcePort } : { ip, port }
    if (!isUnicast(targetIp) || !isUnicast(peer.ip)) return counters.add('drop.destination')
    if (this.#waiting.size >= MAX_INDIRECT_PINGS) return counters.add('drop.relay-full')
    counters.add('relay.asked')
    const target = { name, ip: targetIp, port: request.port === 0 ? self.bindPort : request.port }
    const seqNo = pings.send(target, {
      onAck: () => {
        this.#waiting.delete(seqNo)
        this.#nacks.cancel(seqNo)
        counters.add('relay.acked')
        packetSender.sendWithBroadcasts(writeAck(number, null), peer.ip, peer.port)
      },
      onTimeout: () => this.#waiting.delete(seqNo),
    })
    this.#waiting.add(seqNo)
    if (!request.nack) return
    this.#nacks.start(seqNo, () => {
      counters.add('relay.nacked')
      packetSender.sendWithBroadcasts(writeNack(number), peer.ip, peer.port)
    })
  }

  get wakeAt(): number {
    return this.#nacks.wakeAt
  }

  wake(): void {
    this.#nacks.wake()
  }

  /**
   * Forgets all pings. After this node was stopped, a nack would say something wrong
   * about the target.
   */
  abandon(): void {
    const { pings, counters } = this.#context
    counters.add('relay.abandoned', this.#waiting.size)
    for (const seqNo of this.#waiting) {
      pings.forget(seqNo)
      this.#nacks.cancel(seqNo)
    }
    this.#waiting.clear()
  }
}
