/**
 * Deliveries of dispatch wait here. Their packed records become objects and go to listeners and
 * iterators, in short turns, so that the application's own work is not delayed. Records that
 * nothing listens to are not decoded.
 */

import { EVENT, EventReader, MEMBER_EVENT_TYPES, type MemberEventType } from '../../mail/event-records.ts'
import type { EventDelivery } from '../../mail/mail.ts'
import { memberOf } from '../../mail/member.ts'
import type { Notice } from '../../mail/notices.ts'
import { withMethods } from '../../mail/payload.ts'
import { readQueryRecord } from '../../mail/query-records.ts'
import type { Sendable } from '../../mail/sendable.ts'
import { textOf } from '../../util/bytes.ts'
import type { EventLoop } from '../environment.ts'
import type { ClusterEvent, ClusterEventType, EventsLost, QueryEvent, UserEvent } from '../event-types.ts'
import type { DeliveredMembers, DeliveredRecord } from '../members/delivered-members.ts'
import { beforeOf } from '../members/member.ts'

/** The receiver of all events. */
export interface EventSink {
  /** Whether there is any listener or iterator. */
  readonly isUsed: boolean
  wants(type: ClusterEventType): boolean
  /**
   * `before`: the members of the event as listeners knew them until now, in the order of the event.
   */
  emit(event: ClusterEvent, before: readonly DeliveredRecord[]): void
  /** All events from before a restart of the actors have been emitted. */
  restarted(): void
  /**
   * The application was too slow: user events and queries were dropped, and member events
   * were folded.
   */
  dropped(events: number, foldedEvents: number): void
  /** User events of any sender may be missing. */
  onUncountedLoss(): void
  /** Responds to a query. `queryId` distinguishes queries with the same Lamport time. */
  respond(query: QueryEvent, queryId: number, payload: unknown): Promise<void>
}

const MAX_TURN_MS = 5
const MAX_EVENTS_PER_TURN = 256

/**
 * One delivery in four is confirmed, with those before it. Dispatch sends eight without a
 * confirmation.
 */
const DELIVERIES_PER_CONFIRMATION = 4

export class EventQueue {
  readonly #sink: EventSink
  readonly #eventLoop: EventLoop
  readonly #deliveredMembers: DeliveredMembers
  readonly #handled: (seq: number) => void
  readonly #deliveries: EventDelivery[] = []
  /** An empty marker. Deliveries after it come from the actors that were started after a crash. */
  #restart: EventDelivery | undefined
  #isRunning = false
  #isOpen = false
  /** Whether the last turn has ended before the queue was empty. */
  #isBehind = false
  /**
   * Position in the first delivery: index in its runs, records read of this run, and
   * offset of the next record.
   */
  #run = 0
  #recordsRead = 0
  #offset = -1
  /** Records of an event that continues with the next record. */
  #members: EventReader[] = []

  /**
   * `handled` is called with the number of every fourth delivery, when its events have
   * all been emitted.
   */
  constructor(
    sink: EventSink,
    eventLoop: EventLoop,
    deliveredMembers: DeliveredMembers,
    handled: (seq: number) => void,
  ) {
    this.#sink = sink
    this.#eventLoop = eventLoop
    this.#deliveredMembers = deliveredMembers
    this.#handled = handled
  }

  /** Whether user events or queries are queued. */
  get hasOtherEvents(): boolean {
    return this.#deliveries.some((delivery) => otherEventsIn(delivery) > 0)
  }

  /**
   * Starts emitting events. They are queued until then, so that listeners added right after startup
   * receive all of them.
   */
  open(): void {
    this.#isOpen = true
    this.#schedule()
  }

  add(delivery: EventDelivery): void {
    this.#deliveries.push(delivery)
    this.#schedule()
  }

  /** Adds an event after all queued ones. */
  addNotice(notice: Notice): void {
    this.add(emptyDelivery([notice]))
  }

  /**
   * The actors have crashed. Queued deliveries lose their numbers, since the new actors did not
   * send them.
   */
  keepAcrossRestart(): void {
    for (const delivery of this.#deliveries) delivery.seq = 0
    if (this.#restart === undefined) return
    // After a second crash, the events between both do not follow from those before the first. They
    // are counted as lost.
    for (const delivery of this.#deliveries.slice(this.#deliveries.indexOf(this.#restart))) {
      delivery.lagged += otherEventsIn(delivery)
      delivery.runs = []
    }
    this.#restart = undefined
  }

  /** Marks the end of the events from before a restart. */
  finishRestart(): void {
    this.#restart = emptyDelivery()
    this.add(this.#restart)
  }

  /**
   * Drops all queued events. Returns whether a user event was waiting behind slow listeners. One that
   * has only waited for its turn is like one that arrives just after the close.
   */
  close(): boolean {
    const [first, ...later] = this.#deliveries.splice(0)
    this.#isOpen = false
    if (!this.#isBehind || first === undefined) return false
    for (let record = this.#next(first); record !== undefined; record = this.#next(first))
      if (!record.isMember) return true
    return later.some((delivery) => otherEventsIn(delivery) > 0)
  }

  #schedule(): void {
    if (this.#isRunning || !this.#isOpen || this.#deliveries.length === 0) return
    this.#isRunning = true
    this.#eventLoop.defer(() => {
      this.#isRunning = false
      this.#emitSome()
      this.#isBehind = this.#deliveries.length > 0
      this.#schedule()
    })
  }

  #emitSome(): void {
    const startedAt = this.#eventLoop.now()
    let events = 0
    for (let delivery = this.#deliveries[0]; delivery !== undefined; delivery = this.#deliveries[0]) {
      if (this.#hasNoListeners) {
        for (const unheard of [...this.#deliveries]) this.#finish(unheard)
        return
      }
      if (this.#run === 0 && this.#recordsRead === 0) this.#emitNotices(delivery)
      // Without listeners the records are skipped, unless an iterator that begins later
      // would get wrong members.
      if (!this.#sink.isUsed && !this.#deliveredMembers.isBehind) this.#run = delivery.runs.length
      for (let record = this.#next(delivery); record !== undefined; record = this.#next(delivery)) {
        if (this.#emit(record)) events += 1
        if (events >= MAX_EVENTS_PER_TURN || this.#eventLoop.now() - startedAt > MAX_TURN_MS) return
      }
      this.#finish(delivery)
    }
  }

  /**
   * Whether the queued events have no listeners, and would leave listeners with the same members as
   * the mirror. The records then need not be read, which in a large cluster would take longer than
   * everything else that the main thread does in a join.
   */
  get #hasNoListeners(): boolean {
    const last = this.#deliveries.at(-1)
    return (
      this.#run === 0 &&
      this.#recordsRead === 0 &&
      last?.told === 'all' &&
      this.#deliveredMembers.isCurrentAt(last.through) &&
      !Object.values(MEMBER_EVENT_TYPES).some((type) => this.#sink.wants(type)) &&
      this.#deliveries.every(hasOnlyMembers)
    )
  }

  #finish(delivery: EventDelivery): void {
    this.#deliveries.shift()
    this.#run = 0
    this.#recordsRead = 0
    this.#offset = -1
    if (delivery === this.#restart) {
      this.#restart = undefined
      this.#sink.restarted()
    }
    if (delivery.told === 'all') this.#deliveredMembers.onCaughtUp(delivery.through)
    // Each confirmation wakes the thread of dispatch, which costs more than the delivery.
    if (delivery.seq % DELIVERIES_PER_CONFIRMATION === 0) this.#handled(delivery.seq)
  }

  #emitNotices({ notices, lagged, folded, hasUncountedLoss }: EventDelivery): void {
    for (const notice of notices) this.#sink.emit(notice, [])
    if (lagged + folded > 0) this.#sink.dropped(lagged, folded)
    if (hasUncountedLoss) this.#sink.onUncountedLoss()
  }

  /** The next record of an event; undefined at the end of the delivery. */
  #next({ runs, buffers }: EventDelivery): EventReader | undefined {
    if (this.#run >= runs.length) return undefined
    const offset = this.#offset < 0 ? runs[this.#run + 1] : this.#offset
    const reader = new EventReader(buffers[runs[this.#run]], offset)
    this.#recordsRead += 1
    this.#offset = reader.at + reader.length
    if (this.#recordsRead === runs[this.#run + 2]) {
      this.#run += 3
      this.#recordsRead = 0
      this.#offset = -1
    }
    return reader
  }

  /** Returns whether an event was emitted. */
  #emit(record: EventReader): boolean {
    const type = typeOf(record)
    if (type !== 'user-event' && type !== 'events-lost' && type !== 'query')
      return this.#emitMember(type, record)
    if (!this.#sink.wants(type)) return false
    if (type === 'events-lost') this.#sink.emit(eventsLostOf(record), [])
    else if (type === 'user-event') this.#sink.emit(userEventOf(record), [])
    else this.#sink.emit(queryEventOf(record, this.#eventLoop.date(), this.#sink), [])
    return true
  }

  /** An event of several members is emitted with its last record. */
  #emitMember(type: MemberEventType, record: EventReader): boolean {
    this.#members.push(record)
    if (record.isContinued) return false
    const records = this.#members
    this.#members = []
    const isWanted = this.#sink.wants(type)
    const before = isWanted ? records.map((one) => this.#deliveredMembers.before(one)) : []
    // This comes first, so that an iterator that a listener starts does not get the same
    // event again.
    for (const one of records) this.#deliveredMembers.deliver(one)
    if (!isWanted) return false
    const members = records.map(memberOf)
    if (type !== 'member-update') this.#sink.emit({ type, members }, before)
    else this.#sink.emit({ type, members, previous: records.map(beforeOf) }, before)
    return true
  }
}

/** A delivery that dispatch has not sent. */
export function emptyDelivery(notices: Notice[] = []): EventDelivery {
  return {
    type: 'events',
    seq: 0,
    through: 0,
    told: 'some',
    buffers: [],
    runs: [],
    lagged: 0,
    folded: 0,
    notices,
  }
}

/** Whether a delivery has member events and nothing else. Only these come in shared memory. */
function hasOnlyMembers({ buffers, notices, lagged, folded }: EventDelivery): boolean {
  return (
    notices.length + lagged + folded === 0 &&
    buffers.every(({ buffer }) => buffer instanceof SharedArrayBuffer)
  )
}

/** Number of user events and queries in a delivery. */
function otherEventsIn({ runs, buffers }: EventDelivery): number {
  let count = 0
  for (let run = 0; run < runs.length; run += 3) {
    const reader = new EventReader(buffers[runs[run]], runs[run + 1])
    for (let left = runs[run + 2]; left > 0; left--, reader.next()) if (!reader.isMember) count += 1
  }
  return count
}

function typeOf(record: EventReader): MemberEventType | 'user-event' | 'events-lost' | 'query' {
  if (record.isMember) return MEMBER_EVENT_TYPES[record.kind]
  if (record.kind === EVENT.query) return 'query'
  return record.lostEvents > 0 ? 'events-lost' : 'user-event'
}

function queryEventOf(record: EventReader, now: number, sink: EventSink): QueryEvent {
  const { lamportTime, id, timeout, name, source, payload } = readQueryRecord(record)
  const query: QueryEvent = withMethods({
    type: 'query',
    name: textOf(name),
    payload,
    lamportTime,
    source: textOf(source),
    deadline: now + timeout,
    respond: (response: Sendable) => sink.respond(query, id, response),
  })
  return query
}

function eventsLostOf({ senderName, lostEvents }: EventReader): EventsLost {
  return { type: 'events-lost', source: textOf(senderName), count: lostEvents }
}

function userEventOf(record: EventReader): UserEvent {
  const { senderName } = record
  return withMethods({
    type: 'user-event',
    name: textOf(record.eventName),
    payload: record.payload.slice(),
    lamportTime: record.lamportTime,
    coalesce: record.mayCoalesce,
    ...(record.isReplayed && { replayed: true }),
    ...(senderName.length > 0 && { source: textOf(senderName) }),
  })
}
