/**
 * The gossip tick, as `memberlist.gossip`: at every interval a few random members get a
 * packet of broadcasts.
 *
 * The detector also gets broadcasts, to piggyback on its pings and acks. Their sends are reserved
 * in the queue, so that no message is sent more often than its limit. When the next ones replace
 * them, unused sends return to the queue.
 *
 * A dead member only hears that it is dead, so that it can refute. Its address may belong to a
 * member of another cluster by now, and news of ours would make both clusters one.
 */
import { addBroadcast } from '../actors/message-batches.ts'
import { ByteBuffer } from '../util/byte-buffer.ts'
import type { Broadcast } from './broadcast/broadcast-queue.ts'
import type { QueueName } from './broadcast/broadcasts.ts'
import { ExtraRounds } from './broadcast/extra-rounds.ts'
import { Receivers } from './broadcast/receivers.ts'
import type { GossipContext } from './context.ts'
import type { GossipEnvironment } from './environment.ts'
import type { Announcer } from './membership/announcer.ts'
import { isActive, NODE_STATE } from './table/protocol-rules.ts'

/** Reserved sends of one message: about as many as pings and acks can carry between two ticks. */
const RESERVED_SENDS = 2

interface Reservation {
  queue: QueueName
  item: Broadcast
  sends: number
  limit: number
}

export class GossipTicker {
  readonly #context: GossipContext
  readonly #environment: GossipEnvironment
  readonly #piggyback = new ByteBuffer()
  readonly #announcer: Announcer
  readonly #receivers = new Receivers()
  readonly #extraRounds: ExtraRounds
  #tickAt: number
  #lastNumber = 0
  /**
   * What the detector has, by number: the newest, and the one before it until its unused
   * sends are known.
   */
  readonly #reservations = new Map<number, Reservation[]>()

  constructor(context: GossipContext, environment: GossipEnvironment, announcer: Announcer) {
    this.#context = context
    this.#environment = environment
    this.#announcer = announcer
    const { extraGossipRounds, gossipInterval } = context.settings
    this.#extraRounds = new ExtraRounds(extraGossipRounds, gossipInterval)
    this.#tickAt = context.random.next() * gossipInterval
  }

  /** The next round; `Infinity` while there is nothing to send. */
  get wakeAt(): number {
    if (this.#isIdle) return Number.POSITIVE_INFINITY
    return Math.min(this.#tickAt, this.#extraRounds.nextAt(this.#context.broadcasts.youngShares()))
  }

  /** To be called at the start of every turn: ticks without anything to send are skipped. */
  skipIdleTicks(): void {
    if (!this.#isIdle) return
    this.#planNext()
    this.#receivers.forget()
  }

  wake(): void {
    if (this.#isIdle) return
    if (this.#context.clock.now >= this.#tickAt) this.#tick()
    else this.sendYoung()
  }

  #tick(): void {
    const startedAt = this.#environment.stopwatch()
    this.#planNext()
    this.#sendPackets()
    this.#reserve()
    this.#context.counters.observe('memberlist.gossip', this.#environment.stopwatch() - startedAt)
  }

  /**
   * The detector has put the broadcasts of this number away. `unused` has one count of
   * sends for each.
   */
  release(number: number, unused: Uint8Array): void {
    const reservations = this.#reservations.get(number) ?? []
    this.#reservations.delete(number)
    reservations.forEach(({ queue, item, sends, limit }, i) => {
      this.#context.broadcasts.release(queue, item, sends, Math.min(sends, unused[i] ?? 0), limit)
    })
  }

  get #isIdle(): boolean {
    return this.#context.broadcasts.isEmpty && this.#reservations.size === 0
  }

  #planNext(): void {
    const { now } = this.#context.clock
    const { gossipInterval } = this.#context.settings
    if (now >= this.#tickAt) {
      this.#tickAt += gossipInterval * (Math.floor((now - this.#tickAt) / gossipInterval) + 1)
    }
  }

  /** One packet for each of a few members. Some may be dead, so that they can refute it. */
  #sendPackets(): void {
    const { members, broadcasts, outbox, settings, clock } = this.#context
    const mayRefute = (row: number) =>
      members.state[row] === NODE_STATE.dead &&
      clock.now - members.goneAt(row) <= settings.gossipToTheDeadTime
    for (const row of this.#chooseReceivers(settings.gossipNodes, mayRefute)) {
      // Those that go to a dead member count as sent too, as in memberlist. With nobody else left,
      // they would wait for ever.
      const packets = broadcasts.packets()
      if (packets.length === 0) break
      if (members.state[row] !== NODE_STATE.dead) this.#send(packets, row)
      else {
        this.#receivers.remember(row)
        this.#tellDeath(row)
      }
    }
    outbox.sendPackets()
  }

  /** Extra rounds, as many as are due. In each, a few members or all get the same packet. */
  sendYoung(): void {
    const { broadcasts, outbox, clock, counters } = this.#context
    for (;;) {
      const shares = broadcasts.youngShares()
      if (clock.now < this.#extraRounds.nextAt(shares)) break
      this.#extraRounds.begin(clock.now, shares)
      const round = broadcasts.nextRound
      const receivers = round === 'fan-out' ? this.#allOthers() : this.#chooseReceivers(broadcasts.receivers)
      if (round === 'fan-out') counters.add('gossip.fan-outs')
      const packets = broadcasts.packets(round, receivers.length)
      for (const row of receivers) this.#send(packets, row)
    }
    outbox.sendPackets()
  }

  #send(packets: readonly Uint8Array[], row: number): void {
    this.#receivers.remember(row)
    for (const packet of packets) this.#context.outbox.addPacket(row, packet)
  }

  /**
   * Tells a member that it is dead. The message in the queue names the member that has
   * declared it so.
   */
  #tellDeath(row: number): void {
    const { broadcasts, outbox } = this.#context
    const message = broadcasts.membership.message(row)
    if (message === undefined) this.#announcer.sendOwnState(row)
    else outbox.addPacket(row, message)
  }

  #allOthers(): number[] {
    const { members, self } = this.#context
    const rows: number[] = []
    for (let i = 0; i < members.list.size; i++) {
      const row = members.list.at(i)
      if (row !== self.row && isActive(members.state[row])) rows.push(row)
    }
    return rows
  }

  /** `others`: further members beside the active ones. */
  #chooseReceivers(count: number, others: (row: number) => boolean = () => false): number[] {
    const { members, random, self } = this.#context
    const isReceiver = (row: number) => row !== self.row && (isActive(members.state[row]) || others(row))
    return this.#receivers.choose(members.list, random, count, isReceiver)
  }

  /**
   * Hands broadcasts to the detector. They replace the ones before, so an empty list
   * takes those back.
   */
  #reserve(): void {
    const { broadcasts, outbox } = this.#context
    const reservations: Reservation[] = []
    broadcasts.reserve(RESERVED_SENDS, (queue, item, sends, limit) => {
      reservations.push({ queue, item, sends, limit })
      addBroadcast(this.#piggyback, item.bytes, sends)
    })
    if (reservations.length === 0 && this.#reservations.size === 0) return
    this.#lastNumber += 1
    if (reservations.length > 0) this.#reservations.set(this.#lastNumber, reservations)
    outbox.toDetector({ type: 'piggyback', number: this.#lastNumber, bytes: this.#piggyback.take() })
  }
}
