/**
 * Sends the pings of a roll call, and reports each ack. `gossip/failure/roll-call.ts` decides whom
 * to ping. Unlike a check, such a ping is one packet, so that a thousand members can be pinged
 * repeatedly.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import type { PingTarget } from '../../mail/mail.ts'
import { formatIp, isUnicast } from '../../wire/address.ts'
import type { DetectorContext } from '../context.ts'
import { DeadlineQueue } from '../deadlines.ts'
import { type MayPingOverTcp, TcpPing } from './tcp-ping.ts'

/** An ack counts for this many probe intervals, since this node may be the slow one. */
const ACK_WAIT_INTERVALS = 10
const TCP_WAIT_INTERVALS = 2

export class RollCallPings implements TimedComponent {
  readonly #context: DetectorContext
  readonly #mayPingOverTcp: MayPingOverTcp
  /** By sequence number. Gossip's pace and the deadlines bound all three. */
  readonly #tcpPings = new Map<number, { ping: TcpPing; target: PingTarget }>()
  readonly #ackDeadlines: DeadlineQueue
  readonly #tcpDeadlines: DeadlineQueue
  /** A field, since it is read after each packet. It may be too early. */
  wakeAt = Number.POSITIVE_INFINITY

  constructor(context: DetectorContext, mayPingOverTcp: MayPingOverTcp) {
    const { clock, settings } = context
    this.#context = context
    this.#mayPingOverTcp = mayPingOverTcp
    this.#ackDeadlines = new DeadlineQueue(clock, ACK_WAIT_INTERVALS * settings.probeInterval)
    this.#tcpDeadlines = new DeadlineQueue(clock, TCP_WAIT_INTERVALS * settings.probeInterval)
  }

  wake(): void {
    this.#ackDeadlines.wake()
    this.#tcpDeadlines.wake()
    this.#plan()
  }

  send(targets: readonly PingTarget[]): void {
    for (const target of targets) this.#send(target)
    this.#plan()
  }

  #plan(): void {
    this.wakeAt = Math.min(this.#ackDeadlines.wakeAt, this.#tcpDeadlines.wakeAt)
  }

  /** The pings carry no broadcasts, since most of them go nowhere. */
  #send(target: PingTarget): void {
    const { self, pings, packetSender, counters } = this.#context
    const { name, port, relay } = target
    const peer = { ...target, ip: formatIp(target.address) }
    const seqNo = pings.expectAck({
      onAck: (_, ip, from) => this.#report(target, ip === peer.ip && from === port),
    })
    this.#ackDeadlines.start(seqNo, () => pings.forget(seqNo))
    counters.add('folkmoot.roll-call.pings')
    packetSender.send(self.ping(seqNo, name), peer.ip, port, 'plain')
    if (relay !== undefined && isUnicast(peer.ip))
      packetSender.send(self.indirectPing(seqNo, target, 'ack'), relay.ip, relay.port, 'plain')
    if (!target.overTcp || !this.#mayPingOverTcp(peer)) return
    this.#tcpPings.set(seqNo, { ping: new TcpPing(this.#context, seqNo, peer), target })
    this.#tcpDeadlines.start(seqNo, () => this.closeStream(seqNo))
  }

  /** Handles the response so far to the TCP ping with this sequence number. */
  onStreamData(seqNo: number, bytes: Uint8Array): void {
    const open = this.#tcpPings.get(seqNo)
    open?.ping.onData(bytes)
    if (!open?.ping.isAnswered) return
    this.closeStream(seqNo)
    this.#report(open.target, false)
  }

  closeStream(seqNo: number): void {
    this.#tcpPings.get(seqNo)?.ping.close()
    this.#tcpPings.delete(seqNo)
    this.#tcpDeadlines.cancel(seqNo)
  }

  #report({ row, instance }: PingTarget, isDirect: boolean): void {
    this.#context.environment.gossip.send({ type: 'member-acked', row, instance, isDirect })
  }
}
