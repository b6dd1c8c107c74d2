/**
 * In a cluster whose members can all request missing events, gossip's redundancy is waste.
 * The sender then sends each event once to every member, and the receivers do not forward it.
 *
 *     sender      [flag | 7]   [flag | 8 9 10]   ...pause...   [flag | 10]
 *
 * No later event would reveal the loss of the last one. A small cluster repeats it once, and a large
 * one uses `event-receipts.ts`. If the sender fails, `orphaned-events.ts` takes over.
 *
 * Each member decides by its own view, and either side can fall back to gossip. So a receiver
 * forwards the events to a Serf agent that the sender does not list yet. A member whose probes show
 * packet loss gossips too, because repair alone would be slow there.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import { Fifo } from '../../util/fifo.ts'
import { isLargeCluster, MAX_SMALL_CLUSTER_MEMBERS } from '../../util/stress.ts'
import { COMPOUND } from '../../wire/framing/framing.ts'
import { makeCompound } from '../../wire/framing/packet.ts'
import { FAN_OUT_FLAG } from '../../wire/messages/fan-out-flag.ts'
import type { GossipContext } from '../context.ts'
import { hasLinks } from '../table/link-support.ts'
import { type EventReceipts, MAX_DIRECT_MEMBERS } from './event-receipts.ts'
import type { NewestSeqs } from './newest-seqs.ts'

/** A packet that is not full waits this long per receiver, which bounds the datagram rate. */
const BATCH_MS_PER_RECEIVER = 0.7
/** Full packets leave in rounds, so that a burst does not overflow the sockets. */
const ROUND_INTERVAL_MS = 1
const MAX_PACKETS_PER_ROUND = 4
/** In a large cluster, a round has one packet and takes this long per receiver, so that pings get through. */
const LARGE_ROUND_MS_PER_RECEIVER = 0.05
/** A stream has paused after this time, and after two batches. */
const MIN_PAUSE_MS = 120
/** How often a stream asks for receipts. Its other losses leave gaps. */
const RECEIPT_INTERVAL_MS = 1_000
/** With more senders at once, gossip needs fewer packets, since each has the events of several. */
const MAX_OTHER_SENDERS = MAX_SMALL_CLUSTER_MEMBERS - 1
/** Events are gossiped for this many probe intervals after a report of loss. Each probe renews the report. */
const LOSS_TTL_PROBES = 3

export class DirectEvents implements TimedComponent {
  readonly #context: GossipContext
  readonly #receipts: EventReceipts
  readonly #newest: NewestSeqs
  /** `EventSender` bounds this queue by `unsentBytes`. */
  readonly #unsent = new Fifo<Uint8Array>()
  #repeat: Uint8Array | undefined
  #sentAt = Number.NEGATIVE_INFINITY
  #trackedAt = Number.NEGATIVE_INFINITY
  #lossyUntil = Number.NEGATIVE_INFINITY
  #receivers: readonly number[] = []
  #listedAt = Number.NEGATIVE_INFINITY
  #listedChanges = 0
  unsentBytes = 0

  constructor(context: GossipContext, receipts: EventReceipts, newest: NewestSeqs) {
    this.#context = context
    this.#receipts = receipts
    this.#newest = newest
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
      return this.#repeat === undefined ? Number.POSITIVE_INFINITY : this.#sentAt + this.#pauseMs
    if (this.unsentBytes <= this.#room) return this.#sentAt + BATCH_MS_PER_RECEIVER * this.receivers.length
    return (
      this.#sentAt + (this.#isLarge ? LARGE_ROUND_MS_PER_RECEIVER * this.receivers.length : ROUND_INTERVAL_MS)
    )
  }

  wake(): void {
    const { clock, outbox } = this.#context
    if (clock.now < this.wakeAt) return
    const hasPaused = clock.now >= this.#sentAt + this.#pauseMs
    this.#sentAt = clock.now
    if (this.#unsent.length === 0) return this.repeatLast()
    let packets = 0
    do {
      const events = this.#takePacket()
      this.#repeat = events[0]
      this.#send(events, hasPaused || clock.now >= this.#trackedAt + RECEIPT_INTERVAL_MS)
      packets += 1
    } while (!this.#isLarge && packets < MAX_PACKETS_PER_ROUND && this.unsentBytes > this.#room)
    outbox.sendPackets()
  }

  /** Queues an event of this process. Returns false if it needs gossip. */
  add(message: Uint8Array): boolean {
    const bytes = message.length + COMPOUND.perPart
    if (this.receivers.length === 0 || bytes > this.#room) return false
    if (this.#newest.activeSenders > MAX_OTHER_SENDERS) return false
    this.#unsent.push(message)
    this.unsentBytes += bytes
    return true
  }

  /** Whether an event of this process may not have reached all members yet. */
  get isSending(): boolean {
    return this.unsentBytes > 0 || this.#receipts.areOutstanding
  }

  repeatLast(): void {
    if (this.#repeat === undefined) return
    this.#send([this.#repeat], true)
    this.#repeat = undefined
    this.#context.outbox.sendPackets()
  }

  onPacketLoss(): void {
    const { clock, settings } = this.#context
    this.#lossyUntil = clock.now + LOSS_TTL_PROBES * settings.probeInterval
    this.#listedAt = Number.NEGATIVE_INFINITY
  }

  get #room(): number {
    return this.#context.broadcasts.longest - FAN_OUT_FLAG.length - this.#receipts.pollBytes
  }

  get #isLarge(): boolean {
    return isLargeCluster(this.#context.members.aliveCount)
  }

  get #pauseMs(): number {
    return Math.max(MIN_PAUSE_MS, 2 * BATCH_MS_PER_RECEIVER * this.#context.members.aliveCount)
  }

  #listReceivers(): number[] {
    const { members, self, settings, clock } = this.#context
    const isTooLarge = members.aliveCount > MAX_DIRECT_MEMBERS
    if (isTooLarge || settings.extraGossipRounds === 0 || clock.now < this.#lossyUntil) return []
    const rows = members.activeRowsExcept(self.row)
    return rows.every((row) => hasLinks(members, row)) ? rows : []
  }

  /** The newest event comes first, because a Serf agent reads a packet from its end. */
  #takePacket(): Uint8Array[] {
    const events: Uint8Array[] = []
    let room = this.#room
    // The flag is a part, and so is a poll.
    const maxEvents = COMPOUND.maxParts - (this.#receipts.areUsed ? 2 : 1)
    for (let event = this.#unsent.first; event !== undefined; event = this.#unsent.first) {
      const bytes = event.length + COMPOUND.perPart
      if (events.length > 0 && (bytes > room || events.length === maxEvents)) break
      room -= bytes
      this.unsentBytes -= bytes
      this.#unsent.shift()
      events.push(event)
    }
    return events.reverse()
  }

  /** `isTracked`: in a large cluster, the packet asks for receipts. */
  #send(events: readonly Uint8Array[], isTracked: boolean): void {
    const { broadcasts, outbox, counters, clock } = this.#context
    const { receivers } = this
    // Fall back to gossip if the members, or the room that encryption leaves in a packet, have
    // changed since the events were queued.
    if (receivers.length === 0 || events[0].length + COMPOUND.perPart > this.#room) {
      for (const event of events.toReversed()) broadcasts.add('events', event)
      this.#repeat = undefined
      return
    }
    if (isTracked) {
      this.#trackedAt = clock.now
      this.#receipts.track(events[0])
    }
    const isPolled = isTracked && this.#receipts.areUsed
    if (isPolled) this.#repeat = undefined
    const packet = makeCompound([FAN_OUT_FLAG, ...events])
    for (const row of receivers) {
      outbox.addPacket(row, isPolled ? this.#receipts.packetFor(row, events) : packet)
      for (const event of events) counters.observe('serf.msgs.sent', event.length - 1)
    }
  }
}
