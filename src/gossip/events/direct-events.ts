/**
 * In a small cluster whose members can all request missing events, gossip's redundancy is waste.
 * The sender then sends each event once to every member, and the receivers do not forward it.
 *
 *     sender      [flag | 7]   [flag | 8 9 10]   ...pause...   [flag | 10]
 *
 * The last event is repeated once, because no later event would reveal its loss.
 *
 * Each member decides by its own view, and either side can fall back to gossip. So a receiver
 * forwards the events to a Serf agent that the sender does not list yet. A member whose probes show
 * packet loss gossips too, because repair alone would be slow there.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import { Fifo } from '../../util/fifo.ts'
import { isLargeCluster } from '../../util/stress.ts'
import { COMPOUND } from '../../wire/framing/framing.ts'
import { makeCompound } from '../../wire/framing/packet.ts'
import { FAN_OUT_FLAG } from '../../wire/messages/fan-out-flag.ts'
import type { GossipContext } from '../context.ts'
import { hasLinks } from '../table/link-support.ts'

/** A packet that is not full waits this long per receiver, which bounds the datagram rate. */
const BATCH_MS_PER_RECEIVER = 0.7
/** Full packets leave in rounds, so that a burst does not overflow the sockets. */
const ROUND_INTERVAL_MS = 1
const MAX_PACKETS_PER_ROUND = 4
const REPEAT_AFTER_MS = 120
/** Events are gossiped for this many probe intervals after a report of loss. Each probe renews the report. */
const LOSS_TTL_PROBES = 3

export class DirectEvents implements TimedComponent {
  readonly #context: GossipContext
  /** `EventSender` bounds this queue by `unsentBytes`. */
  readonly #unsent = new Fifo<Uint8Array>()
  #repeat: Uint8Array | undefined
  #sentAt = Number.NEGATIVE_INFINITY
  #lossyUntil = Number.NEGATIVE_INFINITY
  #receivers: readonly number[] = []
  #listedAt = Number.NEGATIVE_INFINITY
  #listedChanges = 0
  unsentBytes = 0

  constructor(context: GossipContext) {
    this.#context = context
  }

  /** The rows of all other members; empty while events need gossip. */
  get receivers(): readonly number[] {
    const { clock, members } = this.#context
    if (clock.now !== this.#listedAt || members.changes !== this.#listedChanges) {
      this.#listedAt = clock.now
      this.#listedChanges = members.changes
      this.#receivers = this.#listReceivers()
    }
    return this.#receivers
  }

  get wakeAt(): number {
    if (this.#unsent.length === 0)
      return this.#repeat === undefined ? Number.POSITIVE_INFINITY : this.#sentAt + REPEAT_AFTER_MS
    const isFull = this.unsentBytes > this.#room
    return this.#sentAt + (isFull ? ROUND_INTERVAL_MS : BATCH_MS_PER_RECEIVER * this.receivers.length)
  }

  wake(): void {
    const { clock, outbox } = this.#context
    if (clock.now < this.wakeAt) return
    this.#sentAt = clock.now
    if (this.#unsent.length === 0) return this.repeatLast()
    let packets = 0
    do {
      const events = this.#takePacket()
      this.#repeat = events[0]
      this.#send(events)
      packets += 1
    } while (packets < MAX_PACKETS_PER_ROUND && this.unsentBytes > this.#room)
    outbox.sendPackets()
  }

  /** Queues an event of this process. Returns false if it needs gossip. */
  add(message: Uint8Array): boolean {
    const bytes = message.length + COMPOUND.perPart
    if (this.receivers.length === 0 || bytes > this.#room) return false
    this.#unsent.push(message)
    this.unsentBytes += bytes
    return true
  }

  repeatLast(): void {
    if (this.#repeat === undefined) return
    this.#send([this.#repeat])
    this.#repeat = undefined
    this.#context.outbox.sendPackets()
  }

  onPacketLoss(): void {
    const { clock, settings } = this.#context
    this.#lossyUntil = clock.now + LOSS_TTL_PROBES * settings.probeInterval
    this.#listedAt = Number.NEGATIVE_INFINITY
  }

  get #room(): number {
    return this.#context.broadcasts.longest - FAN_OUT_FLAG.length
  }

  #listReceivers(): number[] {
    const { members, self, settings, clock } = this.#context
    const isSmall = !isLargeCluster(members.aliveCount)
    if (!isSmall || settings.extraGossipRounds === 0 || clock.now < this.#lossyUntil) return []
    const rows = members.activeRowsExcept(self.row)
    return rows.every((row) => hasLinks(members, row)) ? rows : []
  }

  /** The newest event comes first, because a Serf agent reads a packet from its end. */
  #takePacket(): Uint8Array[] {
    const events: Uint8Array[] = []
    let room = this.#room
    for (let event = this.#unsent.first; event !== undefined; event = this.#unsent.first) {
      const bytes = event.length + COMPOUND.perPart
      if (events.length > 0 && (bytes > room || events.length === COMPOUND.maxParts - 1)) break
      room -= bytes
      this.unsentBytes -= bytes
      this.#unsent.shift()
      events.push(event)
    }
    return events.reverse()
  }

  #send(events: readonly Uint8Array[]): void {
    const { broadcasts, outbox, counters } = this.#context
    const { receivers } = this
    // Fall back to gossip if the members, or the room that encryption leaves in a packet, have
    // changed since the events were queued.
    if (receivers.length === 0 || events[0].length + COMPOUND.perPart > this.#room) {
      for (const event of events.toReversed()) broadcasts.add('events', event)
      this.#repeat = undefined
      return
    }
    const packet = makeCompound([FAN_OUT_FLAG, ...events])
    for (const row of receivers) {
      outbox.addPacket(row, packet)
      for (const event of events) counters.observe('serf.msgs.sent', event.length - 1)
    }
  }
}
