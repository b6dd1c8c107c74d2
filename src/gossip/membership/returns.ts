/**
 * Confirms the return of a member that was forgotten after its death. An alive message without a newer
 * incarnation may come from an outdated state, so the member must respond to a ping first. It gets a
 * datagram, which costs a tenth of a connection, and is dialled only if it stays silent.
 *
 * After a partition, every member pings the whole other side, and that load must not make probes fail. So
 * the number of pings in flight starts low, doubles with each round trip, and falls back after a slow ack.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { toLatin } from '../../util/bytes.ts'
import { Throttle } from '../../util/rate-limits.ts'
import { formatIp } from '../../wire/address.ts'
import { type Claim, writeAlive } from '../../wire/messages/claim.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import type { GossipContext } from '../context.ts'
import type { TcpStreams } from '../streams/tcp-streams.ts'
import { isAtAddress } from '../table/claim-validation.ts'
import { pingTargetOf } from '../table/ping-target.ts'
import { isActive } from '../table/protocol-rules.ts'
import {
  applyAgain,
  claimIn,
  copyAlive,
  MAX_CONCURRENT_PINGS,
  MAX_THROTTLED_PINGS,
  PING_INTERVAL_MS,
  type Retry,
  TCP_PING_ROUND_TRIPS,
} from './proof.ts'

/** Beyond this, the oldest is dropped. */
const MAX_WAITING_MEMBERS = 16_384
const MIN_WINDOW_PINGS = 2

/** A member that is being pinged. */
interface Return {
  readonly name: string
  readonly claim: Claim
  readonly retry: Retry
}

export class Returns implements TimedComponent {
  readonly #context: GossipContext
  readonly #streams: TcpStreams
  /** Both by name. */
  readonly #waiting = new BoundedMap<string, { message: Uint8Array; retry: Retry }>(MAX_WAITING_MEMBERS)
  readonly #pingedAt = new Map<string, number>()
  /** The returns that wait for the ack of a datagram, by row, the oldest first. */
  readonly #undialled = new Map<number, Return & { instance: number; dialAt: number }>()
  readonly #pings = new Throttle<string>(PING_INTERVAL_MS, MAX_THROTTLED_PINGS)
  readonly #writer = new Writer()
  #window = MIN_WINDOW_PINGS

  constructor(context: GossipContext, streams: TcpStreams) {
    this.#context = context
    this.#streams = streams
  }

  /** In-flight pings over TCP. */
  get running(): number {
    return this.#pingedAt.size - this.#undialled.size
  }

  /** Pings a dead member that is claimed to be alive again. If it responds, `retry` is called. */
  confirm(claim: Claim, port: number, retry: Retry): void {
    this.#context.counters.add('folkmoot.revivals')
    const name = toLatin(claim.bytes, claim.nodeStart, claim.nodeEnd)
    this.#waiting.set(name, { message: copyAlive(claim, port), retry })
    this.#pingWaiting()
  }

  /** A dead member has responded at its address. `retry` gets its entry as an alive message. */
  restoreEntry(row: number, retry: Retry): void {
    writeAlive(this.#writer.reset(), this.#context.members.fields(row))
    applyAgain(this.#writer.copy(), 'answers', retry)
  }

  /** A member has responded to a datagram. */
  onMemberAcked(row: number, instance: number): void {
    const pinged = this.#undialled.get(row)
    if (pinged?.instance !== instance) return
    this.#undialled.delete(row)
    this.#onResult(pinged, true)
  }

  get wakeAt(): number {
    for (const { dialAt } of this.#undialled.values()) return dialAt
    return Number.POSITIVE_INFINITY
  }

  /** Dials the members that have not responded to their datagram. */
  wake(): void {
    for (const [row, pinged] of this.#undialled) {
      if (pinged.dialAt > this.#context.clock.now) break
      this.#undialled.delete(row)
      this.#dial(pinged)
    }
  }

  #pingWaiting(): void {
    const { members, outbox, clock, settings, timerLag } = this.#context
    for (const [name, { message, retry }] of this.#waiting) {
      if (this.#pingedAt.size >= Math.min(this.#window, MAX_CONCURRENT_PINGS)) return
      if (this.#pingedAt.has(name)) continue
      this.#waiting.delete(name)
      const claim = claimIn(message)
      if (claim === undefined) continue
      const row = members.find(claim.bytes, claim.nodeStart, claim.nodeEnd)
      if (isActive(members.state[row]) || !this.#pings.allows(name, clock.now)) continue
      if (row < 0 || this.#undialled.has(row) || !isAtAddress(this.#context, row, claim))
        this.#dial({ name, claim, retry })
      else {
        const dialAt = clock.now + settings.probeTimeout + 2 * timerLag.slackMs
        this.#pingedAt.set(name, clock.now)
        this.#undialled.set(row, { name, claim, retry, instance: members.instance.get(row), dialAt })
        outbox.toDetector({ type: 'ping-members', targets: [pingTargetOf(members, row)] })
      }
    }
  }

  #dial(pinged: Return): void {
    const { clock, counters, settings } = this.#context
    const { bytes, nodeStart, nodeEnd, addressStart, addressEnd, port } = pinged.claim
    // Where UDP is blocked, the wait for the datagram's ack would make every ack look slow.
    this.#pingedAt.set(pinged.name, clock.now)
    counters.add('folkmoot.verified')
    const ip = formatIp(bytes, addressStart, addressEnd)
    const timeoutMs = TCP_PING_ROUND_TRIPS * settings.probeTimeout
    const done = (error: string) => this.#onResult(pinged, error === '')
    // If a late ack did not count, each further copy of the message would add a ping to the load.
    this.#streams.ping(ip, port, bytes.slice(nodeStart, nodeEnd), timeoutMs, done, 'dial')
  }

  #onResult({ name, claim, retry }: Return, isAck: boolean): void {
    const { clock, counters, settings } = this.#context
    const isSlow = isAck && clock.now - (this.#pingedAt.get(name) ?? clock.now) > settings.probeTimeout
    this.#window = isSlow ? MIN_WINDOW_PINGS : Math.min(this.#window, this.#pingedAt.size) + 1
    this.#pingedAt.delete(name)
    if (isAck) retry(claim, 'answers')
    else counters.add('drop.revival')
    this.#pingWaiting()
  }
}
