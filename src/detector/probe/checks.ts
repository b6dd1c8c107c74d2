/**
 * Checks members at once, several at a time and beside the regular probes, when gossip has a reason
 * to doubt that they live.
 *
 *     ping, and a ping over TCP --> ack ----------------------------------------> alive
 *        |--> the connection is refused --> more pings, also by helpers: no ack --> refused
 *        |--> the connection breaks ------> dialled again: a process that just ends accepts, and resets
 *        '--> nothing comes -------------> more pings, also by helpers: no ack --> silent
 *
 * The system refuses connections to a process that has ended. Firewalls and proxies refuse them for
 * living members too, so a refusal is evidence and no proof, and it counts only if the port has
 * accepted a connection of this node before. Gossip draws the conclusion: see
 * `gossip/failure/verdict.ts`.
 */
import type { TimedPart } from '../../actors/actor.ts'
import type { CheckResult } from '../../actors/mail.ts'
import { isUnicast } from '../../wire/address.ts'
import type { DetectorContext } from '../context.ts'
import type { Awareness } from './awareness.ts'
import type { Peer } from './probe-list.ts'
import { type MayPingOverTcp, TcpPing } from './tcp-ping.ts'

/**
 * Checks at once. Further ones wait, and beyond `MAX_QUEUED_CHECKS` they are dropped: regular probes
 * find these members too.
 */
const MAX_CONCURRENT_CHECKS = 64
const MAX_QUEUED_CHECKS = 1_024

/** In larger clusters only the ports of watched members are tried. */
export const MAX_PORT_TEST_MEMBERS = 64
/** A port may not answer in time while a cluster forms, so it is tried again with later probes. */
const MAX_PORT_TESTS = 5
/** Ports that are tried for the first time after each probe, besides that of the probed member. */
const EXTRA_PORTS_PER_PROBE = 3

/** Parts of `probeTimeout`. The first pause between two pings; each later one is twice as long. */
const FIRST_PAUSE_FACTOR = 0.1
/**
 * The repeated pings with which helpers are asked, both within `probeTimeout`. After a refusal they
 * are asked with each ping, since that check is short and can end in a death.
 */
const HELPER_ROUNDS = [1, 3]
/**
 * For so long no ack may come after a refusal, and for so long if nothing comes at all. A network
 * may be deaf for half a second.
 */
export const REFUSAL_WAIT_FACTOR = 0.4
const SILENCE_WAIT_FACTOR = 4
/** For so long an answer shows that this node is well. */
const RECENT_ACK_FACTOR = 4
/** Round trips that are added after a refusal, which itself takes one. */
const REFUSAL_ROUND_TRIPS = 3
/**
 * A wake that is later than this part of `probeTimeout` shows that this node is busy. Acks may lie
 * unread, so the check goes on.
 */
const LATE_WAKE_FACTOR = 0.2
/**
 * How often a check goes on for this reason. Without a limit an overloaded machine would
 * never have a result.
 */
const MAX_LATE_WAKES = 3

interface Check {
  readonly peer: Peer
  readonly startedAt: number
  /** Pings that wait for an ack. */
  readonly pings: number[]
  tcpPing: TcpPing | undefined
  /** Number of the ping over TCP; 0 if there is none. */
  tcpNumber: number
  dialledAt: number
  isRefused: boolean
  /** The result is sent, and only the answer over TCP is awaited. */
  isAlive: boolean
  /** Pings after the first one. */
  rounds: number
  pause: number
  pingAt: number
  endsAt: number
  /** The end was noticed once. The socket is read before it counts. */
  isNoticed: boolean
  /** How often the end was noticed too late. */
  missed: number
}

export class Checks implements TimedPart {
  readonly #context: DetectorContext
  readonly #awareness: Awareness
  readonly #mayPingOverTcp: MayPingOverTcp
  /** By row. */
  readonly #running = new Map<number, Check>()
  readonly #waiting = new Map<number, number>()
  /** Members whose port has accepted a connection of this node, by row. */
  readonly #accepting = new Map<number, { readonly instance: number; readonly isWatched: boolean }>()
  /** When a check was last answered. */
  #answeredAt = Number.NEGATIVE_INFINITY
  /** How often the ports of members were tried for this, by row. */
  readonly #tried = new Map<number, { readonly instance: number; readonly times: number }>()

  constructor(context: DetectorContext, awareness: Awareness, mayPingOverTcp: MayPingOverTcp) {
    this.#context = context
    this.#awareness = awareness
    this.#mayPingOverTcp = mayPingOverTcp
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { pingAt, endsAt } of this.#running.values()) next = Math.min(next, pingAt, endsAt)
    return next
  }

  /** Checks the member in this row, unless that is under way. */
  start(row: number, instance: number): void {
    if (this.#running.get(row)?.isAlive === false) return
    if (this.#running.size >= MAX_CONCURRENT_CHECKS) {
      if (this.#waiting.size < MAX_QUEUED_CHECKS) this.#waiting.set(row, instance)
      return
    }
    const { probeList, counters } = this.#context
    const peer = probeList.find(row, instance)
    if (peer === undefined) return
    counters.add('check.started')
    this.#end(row)
    this.#begin(peer, 'life')
  }

  wake(): void {
    const { clock } = this.#context
    for (const check of this.#running.values()) {
      if (clock.now >= check.endsAt) this.#onEnd(check)
      else if (clock.now >= check.pingAt) this.#ping(check)
    }
  }

  /** All bytes so far of the answer to the TCP ping of this number. */
  onStreamData(seqNo: number, bytes: Uint8Array): void {
    const check = this.#find(seqNo)
    if (check?.tcpPing === undefined) return
    check.tcpPing.onData(bytes)
    if (!check.tcpPing.isAnswered) return
    this.onAccepted(check.peer, check.tcpPing)
    if (!check.isAlive) this.#conclude(check, 'alive')
    this.#end(check.peer.row)
  }

  onStreamFailed(seqNo: number, isRefused: boolean): void {
    const check = this.#find(seqNo)
    if (check === undefined) return
    check.tcpPing?.close()
    if (check.isAlive) return this.#end(check.peer.row)
    if (!isRefused || !this.hasAccepted(check.peer)) return
    const { clock, settings } = this.#context
    check.isRefused = true
    const roundTrips = REFUSAL_ROUND_TRIPS * (clock.now - check.dialledAt)
    check.endsAt = clock.now + roundTrips + REFUSAL_WAIT_FACTOR * settings.probeTimeout * this.#patience
    // Helpers are asked at once.
    this.#ping(check)
  }

  /** The port of this peer has accepted a connection, and the peer has answered on it. */
  onAccepted({ row, instance }: Peer, { isWatched }: TcpPing): void {
    this.#accepting.set(row, { instance, isWatched })
  }

  /**
   * A peer has acknowledged a probe. In a small cluster its port and a few others are tried, so
   * that their refusals mean something if many die together.
   */
  tryPorts(peer: Peer): void {
    const { probeList } = this.#context
    if (probeList.peers > MAX_PORT_TEST_MEMBERS) return
    const { row, instance } = peer
    const tried = this.#tried.get(row)
    const isEnough = tried?.instance === instance && tried.times >= MAX_PORT_TESTS
    if (!isEnough && !this.hasAccepted(peer) && !this.#running.has(row)) this.#begin(peer, 'port')
    if (this.#tried.size >= probeList.peers) return
    const untried = probeList.randomAlive(probeList.peers).filter((other) => !this.#tried.has(other.row))
    for (const other of untried.slice(0, EXTRA_PORTS_PER_PROBE)) this.#begin(other, 'port')
  }

  /** Whether a refusal by the port of this peer means something. */
  hasAccepted({ row, instance }: Peer): boolean {
    return this.#accepting.get(row)?.instance === instance
  }

  /** The peer has left or was declared dead. */
  onPeerGone(row: number): void {
    this.#accepting.delete(row)
    this.#tried.delete(row)
    this.#waiting.delete(row)
    this.#end(row)
  }

  /** Begins all checks anew, since this node was stopped or has a new address. */
  restart(): void {
    for (const { peer, isAlive } of [...this.#running.values()]) {
      this.#end(peer.row)
      if (!isAlive) this.start(peer.row, peer.instance)
    }
  }

  /**
   * A node in bad health waits longer, unless others answer it at this time. Its score also suffers
   * if many members are gone.
   */
  get #patience(): number {
    const { clock, settings } = this.#context
    return clock.now - this.#answeredAt < RECENT_ACK_FACTOR * settings.probeTimeout
      ? 1
      : this.#awareness.score + 1
  }

  /** Checks whether a peer lives, or only whether its port accepts connections. */
  #begin(peer: Peer, what: 'life' | 'port'): void {
    const { settings, clock, pings } = this.#context
    const pause = FIRST_PAUSE_FACTOR * settings.probeTimeout
    const check: Check = {
      peer,
      startedAt: clock.now,
      pings: [],
      tcpPing: undefined,
      tcpNumber: 0,
      dialledAt: clock.now,
      isRefused: false,
      isAlive: what === 'port',
      rounds: 0,
      pause,
      pingAt: what === 'port' ? Number.POSITIVE_INFINITY : clock.now + pause,
      endsAt: clock.now + SILENCE_WAIT_FACTOR * settings.probeTimeout * this.#patience,
      isNoticed: false,
      missed: 0,
    }
    this.#running.set(peer.row, check)
    const { row, instance } = peer
    const tried = this.#tried.get(row)
    this.#tried.set(row, { instance, times: tried?.instance === instance ? tried.times + 1 : 1 })
    if (what === 'life') check.pings.push(pings.send(peer, { onAck: () => this.#onAck(check) }))
    if (this.#mayPingOverTcp(peer)) this.#dial(check)
  }

  #dial(check: Check): void {
    const { pings, clock } = this.#context
    check.dialledAt = clock.now
    check.tcpNumber = pings.expectAck({ onAck: () => this.#onAck(check) })
    check.pings.push(check.tcpNumber)
    check.tcpPing = new TcpPing(this.#context, check.tcpNumber, check.peer)
  }

  /** Pings again, and in some rounds asks helpers to do so too. */
  #ping(check: Check): void {
    const { pings, probeList, settings, self, packetSender, clock } = this.#context
    const { peer } = check
    check.pingAt = clock.now + check.pause
    check.pause *= 2
    const seqNo = pings.send(peer, { onAck: () => this.#onAck(check) })
    check.pings.push(seqNo)
    if (check.tcpPing?.hasFailed && !check.isRefused && this.hasAccepted(peer)) this.#dial(check)
    check.rounds += 1
    if (!isUnicast(peer.ip) || !(check.isRefused || HELPER_ROUNDS.includes(check.rounds))) return
    for (const { ip, port } of probeList.randomAlive(settings.indirectChecks, peer.row))
      packetSender.sendWithBroadcasts(self.indirectPing(seqNo, peer, 'ack'), ip, port)
  }

  #onAck(check: Check): void {
    if (check.isAlive || this.#running.get(check.peer.row) !== check) return
    this.#conclude(check, 'alive')
    // The answer over TCP shows that its port accepts connections.
    if (check.tcpPing === undefined) this.#end(check.peer.row)
  }

  #onEnd(check: Check): void {
    const { clock, settings } = this.#context
    if (check.isAlive) return this.#end(check.peer.row)
    if (!check.isNoticed) {
      const late = clock.now - check.endsAt
      if (late > LATE_WAKE_FACTOR * settings.probeTimeout && check.missed < MAX_LATE_WAKES) {
        check.missed += 1
        check.endsAt = clock.now + late
        this.#ping(check)
      } else {
        check.isNoticed = true
        check.endsAt = clock.now
        check.pingAt = Number.POSITIVE_INFINITY
      }
      return
    }
    this.#conclude(check, check.isRefused ? 'refused' : 'silent')
    this.#end(check.peer.row)
  }

  #conclude(check: Check, result: CheckResult): void {
    const { environment, counters, clock, settings } = this.#context
    const { row, instance, incarnation } = check.peer
    counters.add(`check.${result}`)
    check.isAlive = result === 'alive'
    if (check.isAlive) this.#answeredAt = clock.now
    check.pingAt = Number.POSITIVE_INFINITY
    check.endsAt = clock.now + SILENCE_WAIT_FACTOR * settings.probeTimeout
    const took = clock.now - check.startedAt
    const isWatched = this.hasAccepted(check.peer) && this.#accepting.get(row)?.isWatched === true
    environment.gossip.send({ type: 'checked', row, instance, incarnation, result, took, isWatched })
  }

  #end(row: number): void {
    const check = this.#running.get(row)
    if (check === undefined) return
    this.#running.delete(row)
    for (const seqNo of check.pings) this.#context.pings.forget(seqNo)
    check.tcpPing?.close()
    const [next] = this.#waiting
    if (next === undefined) return
    this.#waiting.delete(next[0])
    this.start(...next)
  }

  #find(seqNo: number): Check | undefined {
    for (const check of this.#running.values()) if (check.tcpNumber === seqNo) return check
    return undefined
  }
}
