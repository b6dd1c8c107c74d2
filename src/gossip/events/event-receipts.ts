/**
 * A lost last event leaves no gap, and pings take too long to reveal it in a large cluster. There
 * the sender of a direct event asks for a receipt in the same packet, and repeats the event for the
 * members that have sent none.
 *
 *     a    [flag | 7 | poll] -->         --> response
 *     b    [flag | 7 | poll] --> lost    after a gossip interval: [flag | 7 | poll], and 7 through a relay
 *
 * A receipt is the response to a poll, as in `send-window.ts`. Only the last event is repeated,
 * since its number reveals the earlier ones.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { EMPTY } from '../../util/bytes.ts'
import { isLargeCluster } from '../../util/stress.ts'
import { LONG_AGO, NEVER } from '../../util/time.ts'
import { makeCompound } from '../../wire/framing/packet.ts'
import { writeRepairRequest } from '../../wire/messages/event-repair.ts'
import { FAN_OUT_FLAG } from '../../wire/messages/fan-out-flag.ts'
import type { GossipContext } from '../context.ts'
import { hasLinks } from '../table/link-support.ts'
import { chooseRows } from '../table/node-list.ts'
import type { EventOrder } from './event-order.ts'
import type { RepairRoutes } from './repair-routes.ts'
import { GOSSIP_LIFETIME_MS } from './sequence-starts.ts'

/** Above this size, gossip delivers a burst sooner than its sender can send a copy to each member. */
export const MAX_DIRECT_MEMBERS = 256
/** An older event is not sent again, since receivers take an unrequested event for a recent one. */
export const MAX_REPEAT_AGE_MS = GOSSIP_LIFETIME_MS / 2
const BACKOFF_FACTOR = 1.5
/** If more members are silent, these gossip the event to the rest, or no route works. */
const MAX_RELAYED_PER_REPEAT = 8
/** A shutdown waits for this many repeats. */
const AWAITED_REPEATS = 2
/** The IDs of `send-window.ts` are lower. */
export const FIRST_RECEIPT_POLL = 2 ** 52
/** For open polls, and for members with a receipt. Beyond this, the oldest entry is evicted. */
const MAX_ENTRIES = 4 * MAX_DIRECT_MEMBERS
/** Bytes of a poll in a packet, besides the two names in it. */
const POLL_FRAME_BYTES = 96

export class EventReceipts implements TimedComponent {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #routes: RepairRoutes
  /** `round` counts the calls of `track`. */
  #last: { event: Uint8Array; round: number; at: number } = {
    event: EMPTY,
    round: 0,
    at: LONG_AGO,
  }
  readonly #polls = new BoundedMap<number, { row: number; round: number }>(MAX_ENTRIES)
  #nextPoll = FIRST_RECEIPT_POLL
  /** The latest round with a receipt, by row. */
  readonly #confirmed = new BoundedMap<number, number>(MAX_ENTRIES)
  /** The round whose receipts are due next. Later rounds do not postpone it. */
  #awaited: { round: number; since: number } | undefined
  #repeats = 0

  constructor(context: GossipContext, order: EventOrder, routes: RepairRoutes) {
    this.#context = context
    this.#order = order
    this.#routes = routes
    // A member that is listed only now may have been in the cluster when the event was sent.
    context.members.observe(() => this.#awaitLastRound())
  }

  /** Not in a small cluster, where a blind repeat rarely misses a member, and receipts would delay the event. */
  get areUsed(): boolean {
    const { aliveCount } = this.#context.members
    return isLargeCluster(aliveCount) && aliveCount <= MAX_DIRECT_MEMBERS
  }

  /** The room that a packet must leave for a poll. */
  get pollBytes(): number {
    return this.areUsed ? POLL_FRAME_BYTES + 2 * this.#context.self.name.length : 0
  }

  /** Whether a member lacks the last event, and is still likely to respond. */
  get areOutstanding(): boolean {
    const { round } = this.#last
    return (
      this.#awaited !== undefined && this.#repeats < AWAITED_REPEATS && this.#silentRows(round).length > 0
    )
  }

  get wakeAt(): number {
    if (this.#awaited === undefined) return NEVER
    const { settings, timerLag } = this.#context
    return (
      this.#awaited.since + (settings.gossipInterval + timerLag.slackMs) * BACKOFF_FACTOR ** this.#repeats
    )
  }

  wake(): void {
    const awaited = this.#awaited
    if (awaited === undefined || this.#context.clock.now < this.wakeAt) return
    this.#awaited = undefined
    const silent = this.#isRecent && this.areUsed ? this.#silentRows(awaited.round) : []
    if (silent.length > 0) this.#repeat(silent)
    if (silent.length > 0 || awaited.round < this.#last.round) this.#awaitLastRound()
    if (this.#awaited === undefined) this.#polls.clear()
  }

  /** Begins a round: each member must confirm this event, which is about to be sent. */
  track(event: Uint8Array): void {
    this.#last = { event, round: this.#last.round + 1, at: this.#context.clock.now }
    this.#repeats = 0
    if (this.areUsed) this.#awaitLastRound()
  }

  /**
   * A packet with the events of the last round, which asks this member for a receipt. The poll follows the
   * newest event, so that a packet that is split or partly dropped rarely has the poll without it.
   */
  packetFor(row: number, [event, ...older]: readonly Uint8Array[]): Uint8Array {
    const { source, processNumber, newest } = this.#order.own
    const poll = this.#nextPoll++
    this.#polls.set(poll, { row, round: this.#last.round })
    const request = { from: source, source, processNumber, ranges: [newest, newest], poll }
    const message = writeRepairRequest({ ...request, since: 0, isRelayed: false })
    return makeCompound([FAN_OUT_FLAG, event, message, ...older])
  }

  onResponse(poll: number): void {
    const asked = this.#polls.get(poll)
    if (asked === undefined) return
    this.#polls.delete(poll)
    this.#confirmed.set(asked.row, Math.max(asked.round, this.#confirmed.get(asked.row) ?? 0))
  }

  get #isRecent(): boolean {
    return this.#context.clock.now < this.#last.at + MAX_REPEAT_AGE_MS
  }

  #awaitLastRound(): void {
    if (this.#isRecent) this.#awaited ??= { round: this.#last.round, since: this.#context.clock.now }
  }

  #silentRows(round: number): number[] {
    const { members, self } = this.#context
    return members
      .activeRowsExcept(self.row)
      .filter((row) => (this.#confirmed.get(row) ?? 0) < round && hasLinks(members, row))
  }

  #repeat(rows: readonly number[]): void {
    const { members, outbox, random } = this.#context
    const { event } = this.#last
    this.#repeats += 1
    for (const row of rows) outbox.addPacket(row, this.packetFor(row, [event]))
    outbox.sendPackets()
    const silent = new Set(rows)
    for (const row of chooseRows(members.list, random, MAX_RELAYED_PER_REPEAT, (one) => silent.has(one)))
      this.#routes.send(members.name(row), event, true)
  }
}
