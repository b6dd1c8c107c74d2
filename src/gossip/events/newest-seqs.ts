/**
 * Detects tail loss: a lost last event leaves no gap behind it. Pings therefore carry the newest
 * sequence numbers: always that of this process, and those of other senders for a while after their
 * last event. A process that took over a member also lists the sequences of its predecessors.
 *
 * A ping may be all that a new member ever receives about a sender, so it also has a few watermarks,
 * which date the events: see `send-history.ts`. A member that responds only to indirect probes gets
 * the list through the relay of the probe.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import { EMPTY, toLatin } from '../../util/bytes.ts'
import { type NewestEvent, newestEventsOf, writeNewest } from '../../wire/messages/event-repair.ts'
import type { GossipContext } from '../context.ts'
import type { EventOrder } from './event-order.ts'
import type { RepairRoutes } from './repair-routes.ts'

/** The time from an event to the next update of the list, and between further updates. */
const FIRST_UPDATE_MS = 250
const UPDATE_INTERVAL_MS = 1_000
/** Pings carry another sender's sequence number for the longer of these two periods. */
const RECENT_MS = 10_000
const RECENT_PROBES = 10
/** A sender counts as active for this long after its last event. */
const ACTIVE_MS = 1_000
/** Bytes of an entry besides the name, and of all entries in a ping. */
const ENTRY_BYTES = 14
const MAX_LIST_BYTES = 256
/** An entry has at most one watermark per age. Entries beyond a ping's `MAX_LIST_WATERMARKS` have none. */
const WATERMARK_AGES_MS = [1_000, 4_000, 16_000, 64_000]
const MAX_LIST_WATERMARKS = 8
/** An idle sender updates its watermarks when they have aged by this fraction. */
const STALE_FRACTION = 0.25

export class NewestSeqs implements TimedComponent {
  wakeAt = Number.POSITIVE_INFINITY
  /** The other members that were sending events at the last update. */
  activeSenders = 0
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #routes: RepairRoutes
  #list: Uint8Array = EMPTY
  #isContinuing = false

  constructor(context: GossipContext, order: EventOrder, routes: RepairRoutes) {
    this.#context = context
    this.#order = order
    this.#routes = routes
  }

  /** After a takeover, pings also list this member's earlier sequences, whose end others may lack. */
  onContinue(): void {
    this.#isContinuing = true
    this.onEvent()
  }

  /** An event was received or sent. */
  onEvent(): void {
    this.wakeAt = Math.min(this.wakeAt, this.#context.clock.now + FIRST_UPDATE_MS)
  }

  relayTo(name: Uint8Array, relay: { ip: string; port: number }): void {
    if (this.#list.length > 0)
      this.#routes.sendThrough(relay, name, newestEventsOf(this.#context.self.name, this.#list))
  }

  /** Sends the list to the detector. With many senders, it sends a different part each time. */
  wake(): void {
    const { clock, outbox, random, settings } = this.#context
    if (clock.now < this.wakeAt) return
    const order = this.#order
    const since = clock.now - Math.max(RECENT_MS, RECENT_PROBES * settings.probeInterval)
    const all = [...order.latest.values()]
    if (this.#isContinuing)
      for (const sequence of order.table.all)
        if (sequence.successor !== undefined && order.isOwn(order.latest.get(toLatin(sequence.source))))
          all.push(sequence)
    const own = all.filter((sequence) => order.isOwn(sequence))
    const recent = all.filter((sequence) => !order.isOwn(sequence) && sequence.history.lastAt >= since)
    this.activeSenders = recent.filter(({ history }) => history.lastAt >= clock.now - ACTIVE_MS).length
    const idleMs = recent.length > 0 ? 0 : Math.min(...own.map(({ history }) => clock.now - history.lastAt))
    this.wakeAt = clock.now + Math.max(UPDATE_INTERVAL_MS, STALE_FRACTION * idleMs)
    const first = random.below(recent.length)
    const list: NewestEvent[] = []
    let bytes = 0
    let watermarkCount = 0
    for (const { source, processNumber, announced, history, isUndated } of [
      ...own,
      ...recent.slice(first),
      ...recent.slice(0, first),
    ]) {
      bytes += source.length + ENTRY_BYTES
      if (bytes > MAX_LIST_BYTES && list.length > 0) break
      const watermarks = isUndated ? [] : history.sample(clock.now, WATERMARK_AGES_MS, announced)
      watermarkCount += watermarks.length
      list.push({
        source,
        processNumber,
        seq: announced,
        ...(watermarkCount <= MAX_LIST_WATERMARKS && { watermarks }),
      })
    }
    this.#list = list.length === 0 ? EMPTY : writeNewest(list)
    outbox.toDetector({ type: 'newest-events', bytes: this.#list.slice() })
  }
}
