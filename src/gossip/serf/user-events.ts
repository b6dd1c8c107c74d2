/**
 * User events: sent, received, and merged from a peer's state. Each is delivered at most once, and
 * passed on in its original bytes. See `Serf.UserEvent` and `Serf.handleUserEvent`.
 *
 *     from a Folkmoot member    has a number. `event-order.ts` delivers it in its order
 *                               `event-repair.ts` asks for what is missing
 *     from a Serf agent         delivered at once
 *
 * This code runs more often than any other. A new event costs one copy, which the queue and the
 * buffer share, and one record for the application. A known event costs one lookup.
 */

import type { TimedPart } from '../../actors/actor.ts'
import type { GossipCommand } from '../../actors/commands.ts'
import type { EventPosition } from '../../actors/event-position.ts'
import { EventTooLarge, type SizeLimit } from '../../errors/errors.ts'
import { ByteArena } from '../../util/bytes.ts'
import { CappedNames } from '../../util/counters.ts'
import { MESSAGE } from '../../wire/message-types.ts'
import type { SlotEvent } from '../../wire/messages/push-pull-state.ts'
import {
  type Origin,
  readUserEvent,
  UserEventCursor,
  writeUserEvent,
} from '../../wire/messages/user-events.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import type { GossipContext } from '../context.ts'
import { type SeenEvent, SeenEvents } from './event-buffer.ts'
import { EventCopies } from './event-copies.ts'
import { EventOrder } from './event-order.ts'
import { EventRepair } from './event-repair.ts'
import type { EventSeries, NumberedEvent } from './event-series.ts'

/** How an event came: by itself, after a question, or with the state of a peer. */
type Way = 'message' | 'answer' | 'state'

type EventCommand = GossipCommand & { type: 'user-event' }

/**
 * Largest event that any configuration allows (`UserEventSizeLimit` of Serf). Serf checks only
 * events that it sends itself. A longer one can arrive on a stream and would stay in the buffer of
 * every member, which makes their states too long.
 */
const LARGEST_EVENT = 9216
/** Milliseconds between two looks whether dispatch has room again. */
const REPORT_AFTER = 100

export class UserEvents implements TimedPart {
  readonly seen: SeenEvents
  readonly order: EventOrder
  readonly repair: EventRepair
  readonly #copies = new EventCopies()
  /**
   * Numbers of events that dispatch was too far behind to take. They are reported when it has room
   * again.
   */
  readonly #dropped = new Map<EventSeries, number>()
  /**
   * Whether a join that ignores old events is under way and has reached no member yet. Until then
   * no old events are accepted from any peer.
   */
  isJoinIgnoringOld = false
  readonly #context: GossipContext
  readonly #sizeLimit: number
  readonly #cursor = new UserEventCursor()
  readonly #writer = new Writer()
  readonly #slab = new ByteArena()
  readonly #names: CappedNames
  /** Whether old events are held back only until the application asks for them. */
  #isHeld = false
  /**
   * The least Lamport time when this member was continued after a crash; -1 if it was not. Which
   * events with numbers were delivered before it is known one by one.
   */
  #resumedAt = -1

  constructor(context: GossipContext) {
    const { settings, counters } = context
    this.#context = context
    this.#sizeLimit = Math.min(settings.userEventSizeLimit, LARGEST_EVENT)
    this.#names = new CappedNames(counters, 'serf.events.name')
    this.seen = new SeenEvents(settings.eventBuffer)
    this.order = new EventOrder(
      context,
      (event) => this.#deliver(event),
      (series, count) => this.#lose(series, count),
    )
    this.repair = new EventRepair(
      context,
      this.order,
      (message) => this.apply(message, 0, message.length, 'answer'),
      () => this.#firstToCount,
    )
  }

  get wakeAt(): number {
    const reportAt =
      this.#dropped.size === 0 ? Number.POSITIVE_INFINITY : this.#context.clock.now + REPORT_AFTER
    return Math.min(this.repair.wakeAt, this.#copies.wakeAt, reportAt)
  }

  wake(): void {
    const { clock, outbox, counters } = this.#context
    for (let copy = this.#copies.take(clock.now); copy !== undefined; copy = this.#copies.take(clock.now))
      if (!outbox.userEvent(copy.event, copy.lamportTime, 'replayed')) counters.add('drop.event-dispatch')
    if (this.#dropped.size > 0 && outbox.hasRoom) this.#reportDropped()
    this.repair.wake()
  }

  /** Sends an event of the application. The reply has its Lamport time. */
  send(id: number, { name, payload, coalesce }: EventCommand): void {
    const { lamport, broadcasts, outbox } = this.#context
    const nameBytes = new TextEncoder().encode(name)
    const raw = nameBytes.length + (payload?.length ?? 0)
    if (raw > this.#sizeLimit) return this.#refuse(id, raw, this.#sizeLimit, 'before encoding')
    const lamportTime = lamport.events.time
    const event = { lamportTime, name: nameBytes, payload, coalesce }
    const { length } = this.#write(event)
    // The limit is for Serf's message, without memberlist's type byte.
    if (length - 1 > this.#sizeLimit) return this.#refuse(id, length - 1, this.#sizeLimit, 'after encoding')
    if (!broadcasts.fits(length)) return this.#refuse(id, length, broadcasts.longest, 'in a packet')
    const { source, processNumber, next } = this.order.own
    const numbered = this.#write(event, { source, processNumber, number: next })
    // An event that fills a packet alone goes without its number, as those of Serf agents.
    const bytes =
      broadcasts.fits(numbered.length) && numbered.length <= LARGEST_EVENT ? numbered : this.#write(event)
    lamport.events.increment()
    broadcasts.noteOwnNews()
    this.apply(bytes, 0, bytes.length)
    outbox.reply(id, { lamportTime }, 0)
  }

  #write(event: Parameters<typeof writeUserEvent>[1], origin?: Origin): Uint8Array {
    this.#writer.reset().byte(MESSAGE.user)
    writeUserEvent(this.#writer, event, origin)
    return this.#writer.view()
  }

  #refuse(id: number, bytes: number, limit: number, where: SizeLimit): void {
    this.#context.outbox.replyError(id, new EventTooLarge(bytes, limit, where))
  }

  /** A message with an event: memberlist's type byte, Serf's type byte, body. */
  apply(bytes: Uint8Array, start: number, end: number, way: Way = 'message'): void {
    const { broadcasts, counters, outbox } = this.#context
    const cursor = this.#cursor
    if (this.#isTooLong(end - start - 1)) return
    if (!readUserEvent(cursor, bytes, start + 2, end)) {
      counters.add('drop.user-event')
      return
    }
    if (cursor.number > 0 && this.#counts(cursor)) return this.#applyNumbered(start, end, way)
    if (!this.#isNew(cursor)) return
    const event = this.#copyOf(cursor, start, end)
    const { lamportTime, coalesce } = cursor
    this.seen.add(lamportTime, event)
    if (way === 'message') broadcasts.add('events', event.bytes)
    const source = way === 'state' ? 'replayed' : coalesce ? 'coalesce' : 'single'
    if (!outbox.userEvent(cursor, lamportTime, source)) counters.add('drop.event-dispatch')
  }

  /**
   * Whether an event with a number was sent since this member came. Else the rules of Serf hold for
   * it, and the next one is the first that counts.
   */
  #counts({ bytes, sourceStart, sourceEnd, processNumber, number, lamportTime }: UserEventCursor): boolean {
    const { since } = this.order
    if (since > 0 && lamportTime >= since && lamportTime >= this.#minTime) return true
    const series = this.order.findOrAdd(bytes, sourceStart, sourceEnd, processNumber)
    if (this.order.isOwn(series)) return true
    this.order.pass(series, number)
    // Its place in the order must be filled, though it is not delivered.
    return series.lamportTime > 0 && series.lacks(number)
  }

  /** Events before this Lamport time are old. */
  get #firstToCount(): number {
    const { time } = this.#context.lamport.events
    return Math.max(1, this.order.since, this.#minTime, time - this.seen.length)
  }

  /** Events with numbers are refused before this Lamport time. */
  get #minTime(): number {
    const { minTime } = this.seen
    return minTime === this.#resumedAt ? this.order.since : minTime
  }

  /** The event in the cursor has a sender and a number, which say whether it is new. */
  #applyNumbered(start: number, end: number, way: Way): void {
    const { broadcasts, counters, lamport } = this.#context
    const cursor = this.#cursor
    const { bytes, sourceStart, sourceEnd, processNumber, number, lamportTime, coalesce } = cursor
    const clock = lamport.events
    if (!clock.admits(lamportTime)) return counters.add('drop.lamport-time')
    clock.witness(lamportTime)
    const series = this.order.findOrAdd(bytes, sourceStart, sourceEnd, processNumber)
    if (!series.lacks(number)) return
    if (!this.order.hasRoom(series, number)) return counters.add('drop.event-order')
    // An old event can have come with the state of an agent, which has no numbers.
    const by = lamportTime < this.order.since ? 'content' : 'number'
    const novelty = this.seen.novelty(lamportTime, clock.time, cursor, by)
    const event = this.#copyOf(cursor, start, end)
    const copy = this.#copies.claim(event, lamportTime)
    const isKnown = novelty === 'seen' || copy === 'delivered' || lamportTime < this.#minTime
    if (!isKnown && copy === undefined) {
      counters.add('serf.events')
      this.#names.count(bytes, cursor.nameStart, cursor.nameEnd)
    }
    if (novelty === 'new') {
      this.seen.add(lamportTime, event)
      if (way === 'message') broadcasts.add('events', event.bytes)
    }
    const source = isKnown ? 'known' : way === 'state' ? 'replayed' : coalesce ? 'coalesce' : 'single'
    // Else the sender is asked at once whether this is the first event for this member. Other
    // members can have sent events of the same Lamport times, so these do not tell it.
    if (series.next === 0 && (number === 1 || lamportTime <= this.#firstToCount)) series.begin(number)
    this.order.take({ series, number, event, lamportTime, source })
    this.repair.onEvent()
  }

  #deliver({ series, event, lamportTime, source }: NumberedEvent): void {
    const { counters, outbox } = this.#context
    if (source === 'known') return
    if (this.#dropped.has(series) && outbox.hasRoom) this.#reportDropped()
    if (outbox.userEvent(event, lamportTime, source)) return
    counters.add('drop.event-dispatch')
    this.#dropped.set(series, (this.#dropped.get(series) ?? 0) + 1)
  }

  /** Events of a sender are lost: the application hears of it before the next one. */
  #lose(series: EventSeries, count: number): void {
    const { counters, outbox } = this.#context
    counters.add('events.lost', count)
    outbox.eventsLost(series.source, count)
  }

  #reportDropped(): void {
    for (const [series, count] of this.#dropped) this.#lose(series, count)
    this.#dropped.clear()
  }

  /**
   * An event from a peer's state. It is delivered, but not broadcast. Name and payload are in
   * `event.bytes`.
   */
  applyFromState(event: SlotEvent): void {
    const { counters, outbox, clock } = this.#context
    const { lamportTime } = event
    if (event.number > 0) return this.#applyNumberedFromState(event)
    const cursor = this.#cursor
    const start = Math.min(event.nameStart, event.payloadStart)
    const end = Math.max(event.nameEnd, event.payloadEnd)
    if (this.#isTooLong(end - start)) return
    Object.assign(cursor, event, { coalesce: false })
    if (!this.#isNew(cursor)) return
    const copy = this.#copyOf(cursor, start, end)
    this.seen.add(lamportTime, copy)
    if (lamportTime >= this.order.since) {
      // The event itself may still come, if it is of a sender of numbers.
      const state = this.order.hasOthers ? 'waiting' : 'delivered'
      this.#copies.add(copy, lamportTime, clock.now, state)
      if (state === 'waiting') return
    }
    if (!outbox.userEvent(cursor, lamportTime, 'replayed')) counters.add('drop.event-dispatch')
  }

  /** Most events of a state are known. The others become the message that they were. */
  #applyNumberedFromState(event: SlotEvent): void {
    const { bytes, lamportTime, sourceStart, sourceEnd, processNumber, number } = event
    const series = this.order.find(bytes, sourceStart, sourceEnd, processNumber)
    if (lamportTime >= this.order.since && series?.lacks(number) === false) return
    const message = this.#write(
      {
        lamportTime,
        name: bytes.subarray(event.nameStart, event.nameEnd),
        payload: event.payloadNil ? null : bytes.subarray(event.payloadStart, event.payloadEnd),
        coalesce: false,
      },
      { source: bytes.subarray(sourceStart, sourceEnd), processNumber, number },
    )
    this.apply(message, 0, message.length, 'state')
  }

  /** Refuses events before this Lamport time for good. */
  ignoreBefore(lamportTime: number): void {
    this.#isHeld = false
    this.seen.minTime = Math.max(this.seen.minTime, lamportTime)
  }

  /** Goes on after these events. To be called after `ignoreBefore`. */
  resume({ first, series }: Pick<EventPosition, 'first' | 'series'>): void {
    this.order.since = Math.max(1, first)
    this.#resumedAt = this.seen.minTime
    for (const one of series) this.order.resume(one)
  }

  /**
   * Refuses events before this Lamport time until `releaseOld`. An earlier bound stays as it is.
   */
  holdBefore(lamportTime: number): void {
    if (this.seen.minTime > 0) return
    this.seen.minTime = lamportTime
    this.#isHeld = this.#context.settings.rejoin.firstEvents === 'deliver'
  }

  /** The application wants old events. */
  releaseOld(): void {
    if (this.#isHeld) this.seen.minTime = 0
    this.#isHeld = false
  }

  /** Events before this Lamport time are refused for good; 0 for none. */
  get ignoredBefore(): number {
    return this.#isHeld ? 0 : this.seen.minTime
  }

  #isTooLong(bytes: number): boolean {
    if (bytes <= LARGEST_EVENT) return false
    this.#context.counters.add('drop.event-too-long')
    return true
  }

  #isNew(cursor: UserEventCursor): boolean {
    const { lamport, counters } = this.#context
    const clock = lamport.events
    if (!clock.admits(cursor.lamportTime)) {
      counters.add('drop.lamport-time')
      return false
    }
    clock.witness(cursor.lamportTime)
    const novelty = this.seen.novelty(cursor.lamportTime, clock.time, cursor)
    if (novelty === 'new') {
      counters.add('serf.events')
      this.#names.count(cursor.bytes, cursor.nameStart, cursor.nameEnd)
      return true
    }
    if (novelty !== 'seen') counters.add(novelty === 'old' ? 'drop.event-old' : 'drop.event-ring-full')
    return false
  }

  /** A copy of the message from `start` to `end`, with the positions of name and payload in it. */
  #copyOf(cursor: UserEventCursor, start: number, end: number): SeenEvent {
    return {
      bytes: this.#slab.keep(cursor.bytes, start, end),
      nameStart: cursor.nameStart - start,
      nameEnd: cursor.nameEnd - start,
      payloadStart: cursor.payloadStart - start,
      payloadEnd: cursor.payloadEnd - start,
      payloadNil: cursor.payloadNil,
      sourceStart: cursor.sourceStart - start,
      sourceEnd: cursor.sourceEnd - start,
      processNumber: cursor.processNumber,
      number: cursor.number,
    }
  }
}
