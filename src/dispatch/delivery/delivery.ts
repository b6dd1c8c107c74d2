/**
 * Sends events to the application with credit-based flow control. Each delivery is one mail to the
 * facade, which confirms it once the listeners have run. Only a few deliveries may be unconfirmed.
 *
 *     with credit       gossip's buffer is forwarded unchanged
 *     without credit    member records go to the mirror immediately (`mirror-updates.ts`)
 *                       member events are queued, folded by member
 *                       user events are queued; beyond a limit the oldest are dropped and counted
 *
 * While a lossless iterator is open, member events are queued individually, like user events, and
 * are folded only when they reach the limit.
 */

import type { DeliveredState } from '../../mail/event-folding.ts'
import { DeliveredStates, deliveredStateOf, recordsOf, stateAfter } from '../../mail/event-folding.ts'
import { appendRecord, EVENT, EventReader } from '../../mail/event-records.ts'
import type { EventDelivery, MirrorUpdate, UncountedLoss } from '../../mail/mail.ts'
import type { ConnectionChange, Notice } from '../../mail/notices.ts'
import { WaitingMembers } from '../../mail/waiting-members.ts'
import { ByteBuffer } from '../../util/byte-buffer.ts'
import { Fifo } from '../../util/fifo.ts'
import { MirrorUpdates } from './mirror-updates.ts'

/** Deliveries that the application has not handled yet. */
const MAX_IN_FLIGHT = 8
/**
 * The limit for deliveries in shared memory, which need no extra memory. A state of 100,000 members
 * takes this many.
 */
const MAX_SHARED_IN_FLIGHT = 64
/** Limits on individually queued records. */
const MAX_EVENTS = 65_536
const MAX_EVENT_BYTES = 16 * 1024 * 1024

/** An individually queued record. */
interface WaitingEvent {
  record: Uint8Array
  /** For a member event: the state before it. */
  known: DeliveredState
  order: number
}

/** Holds events back, and delivers them later with `addHeld`. */
export interface EventHold {
  /** Takes the record if it should be held back. `known` is the state before it. */
  takes(record: EventReader, known: DeliveredState): boolean
  /** Number of members whose events are held back. */
  readonly heldMembers: number
}

const NOTHING_HELD: EventHold = { takes: () => false, heldMembers: 0 }

/**
 * Distinguishes the members that have used a row. No row is reused a million times while events are
 * queued. The first member's key is its row, since maps are faster with small integers.
 */
export function keyOf({ row, instance }: EventReader): number {
  const earlier = (instance - 1) % 2 ** 20
  return earlier > 0 ? earlier * 2 ** 32 + row : row
}

export class Delivery {
  readonly #deliver: (delivery: EventDelivery) => void
  readonly #eventHold: EventHold
  readonly #mirrorUpdates: MirrorUpdates
  /**
   * The member states after all events so far. The application reaches them once it has received
   * the queued events, because folding never changes the final state.
   */
  readonly known = new DeliveredStates()
  readonly #members = new WaitingMembers<number, Uint8Array>('first event')
  readonly #events = new Fifo<WaitingEvent>()
  #eventBytes = 0
  /** User events dropped, and member events folded, since the last delivery. */
  #lagged = 0
  #folded = 0
  #hasUncountedLoss = false
  #mayFold = true
  readonly #notices = new WaitingNotices()
  #order = 0
  /** Number of the last delivery that was sent, and of the last one that was handled. */
  #sent = 0
  #handled = 0
  #through = 0

  constructor(deliver: (mail: EventDelivery | MirrorUpdate) => void, eventHold = NOTHING_HELD) {
    this.#deliver = deliver
    this.#eventHold = eventHold
    this.#mirrorUpdates = new MirrorUpdates(deliver)
  }

  /** Whether events can be sent immediately. */
  get hasCredit(): boolean {
    return this.inFlight < MAX_IN_FLIGHT && this.waiting === 0
  }

  /** Number of deliveries that the application has not handled yet. */
  get inFlight(): number {
    return this.#sent - this.#handled
  }

  /** The number of queued members and records. */
  get waiting(): number {
    return this.#members.size + this.#events.length
  }

  /**
   * Adds packed events from gossip, and takes ownership of the buffer. `through` is the number of
   * the last event.
   */
  add(bytes: Uint8Array, through: number): void {
    this.#through = through
    // Records queued for the mirror are older, and must not be overtaken.
    const isNext = this.waiting === 0 && this.#mirrorUpdates.isEmpty
    if (isNext && this.inFlight < maxInFlight(bytes)) return this.#passOn(bytes)
    this.#hold(bytes)
    this.#mirrorUpdates.add(bytes, through)
    if (this.inFlight < MAX_IN_FLIGHT) this.#release()
  }

  /**
   * Adds events that were held back, and that the mirror already reflects. Member events may be
   * added only with credit.
   */
  addHeld(bytes: Uint8Array, count: number): void {
    if (this.hasCredit) return this.#send([this.#mirrorUpdates.takeAll(), bytes], [1, 0, count])
    for (const reader = new EventReader(bytes); !reader.atEnd; reader.next())
      this.#holdEvent(reader.record, 'nothing')
  }

  /** Queues a notice for the next delivery, which happens now if there is credit. */
  notice(notice: Notice | UncountedLoss): void {
    if (notice.type === 'uncounted-loss') this.#hasUncountedLoss = true
    // A dropped restart must still lead to `resync`.
    else if (this.#notices.add(notice)?.type === 'member-restart') this.#lagged += 1
    if (this.hasCredit) this.#release()
  }

  /** Returns the value of `appliedUpdate` from which the mirror has all events so far. */
  syncMirror(): number {
    return this.#mirrorUpdates.sync(this.#through)
  }

  get appliedUpdate(): number {
    return this.#mirrorUpdates.applied
  }

  /** The facade has applied the mirror updates up to this number. */
  onMirrorApplied(seq: number): void {
    this.#mirrorUpdates.acknowledge(seq)
  }

  /** Folding is disallowed while a lossless iterator is open, until the queue reaches its limit. */
  allowFolding(isAllowed: boolean): void {
    this.#mayFold = isAllowed
    if (isAllowed) this.#foldHeld()
  }

  /** The application has handled the deliveries up to this number. */
  acknowledge(seq: number): void {
    this.#handled = Math.max(this.#handled, Math.min(seq, this.#sent))
    // Events that were folded to nothing are reported too.
    const isDue = this.waiting + this.#folded + this.#notices.size > 0 || this.#hasUncountedLoss
    if (isDue && this.inFlight < MAX_IN_FLIGHT) this.#release()
  }

  #passOn(bytes: Uint8Array): void {
    const runs: number[] = []
    let start = 0
    let count = 0
    const reader = new EventReader(bytes)
    for (; !reader.atEnd; reader.next()) {
      if (this.#isEvent(reader, this.#advance(reader))) {
        if (count === 0) start = reader.at
        count += 1
        continue
      }
      if (count > 0) runs.push(0, start, count)
      count = 0
    }
    if (count > 0) runs.push(0, start, count)
    this.#send([bytes], runs)
  }

  /** Advances the member's state past this record, and returns the state before it. */
  #advance(reader: EventReader): DeliveredState {
    if (!reader.isMember) return 'nothing'
    const { kind, row } = reader
    if (kind === EVENT.memberRestored) {
      this.known.set(row, deliveredStateOf(reader.status))
      return 'nothing'
    }
    const known = this.known.of(row)
    if (known !== 'nothing' || kind === EVENT.memberJoin) this.known.set(row, stateAfter(known, kind))
    return known
  }

  /** Whether this record is an event that is not held back. */
  #isEvent(reader: EventReader, known: DeliveredState): boolean {
    const { kind } = reader
    if (kind === EVENT.skipped) return false
    // For a member that the application has not seen, the only valid event is a join.
    const isUnknown = known === 'nothing' && kind !== EVENT.memberJoin && reader.isMember
    return !isUnknown && !this.#eventHold.takes(reader, known) && kind !== EVENT.memberState
  }

  #hold(bytes: Uint8Array): void {
    for (const reader = new EventReader(bytes); !reader.atEnd; reader.next()) {
      const known = this.#advance(reader)
      if (!this.#isEvent(reader, known)) {
        if (reader.kind === EVENT.memberState) this.#members.change(keyOf(reader), reader.record)
      } else if (reader.isMember && this.#mayFold) {
        this.#order += 1
        this.#holdMember(reader, reader.record, known, this.#order)
      } else this.#holdEvent(reader.record, known)
    }
  }

  #holdMember(reader: EventReader, record: Uint8Array, known: DeliveredState, order: number): void {
    this.#folded += this.#members.add(keyOf(reader), reader.kind, record, known, order)
  }

  #holdEvent(record: Uint8Array, known: DeliveredState): void {
    this.#order += 1
    this.#events.push({ record, known, order: this.#order })
    this.#eventBytes += record.length
    if (!this.#mayFold && this.#isOverLimit) this.#foldHeld()
    while (this.#isOverLimit) {
      this.#eventBytes -= this.#events.shift()?.record.length ?? 0
      this.#lagged += 1
    }
  }

  /** Folds the individually queued member events. */
  #foldHeld(): void {
    this.#events.keep((waiting) => {
      const reader = new EventReader(waiting.record)
      if (!reader.isMember) return true
      this.#eventBytes -= waiting.record.length
      this.#holdMember(reader, waiting.record, waiting.known, waiting.order)
      return false
    })
  }

  get #isOverLimit(): boolean {
    return this.#events.length > MAX_EVENTS || (this.#eventBytes > MAX_EVENT_BYTES && this.#events.length > 0)
  }

  /**
   * Sends everything in one delivery: first the records that the mirror lacks, then the events in
   * order.
   */
  #release(): void {
    const events = new ByteBuffer()
    let count = 0
    const inOrder = [...this.#members.takeAll(), ...this.#events].sort((a, b) => a.order - b.order)
    for (const waiting of inOrder) {
      for (const record of 'record' in waiting
        ? [waiting.record]
        : recordsOf(waiting.events, waiting.newest)) {
        appendRecord(events, record)
        count += 1
      }
    }
    this.#events.clear()
    this.#eventBytes = 0
    this.#send([this.#mirrorUpdates.takeAll(), events.take()], count > 0 ? [1, 0, count] : [])
  }

  /** The first buffer has the mirror updates. */
  #send(buffers: Uint8Array[], runs: number[]): void {
    this.#sent += 1
    const [lagged, folded, notices] = [this.#lagged, this.#folded, this.#notices.take()]
    this.#lagged = 0
    this.#folded = 0
    const [seq, through] = [this.#sent, this.#through]
    const told = this.waiting + this.#eventHold.heldMembers === 0 ? 'all' : 'some'
    const delivery: EventDelivery = {
      type: 'events',
      seq,
      through,
      told,
      buffers,
      runs,
      lagged,
      folded,
      notices,
    }
    if (this.#hasUncountedLoss) delivery.hasUncountedLoss = true
    this.#hasUncountedLoss = false
    this.#deliver(delivery)
  }
}

function maxInFlight({ buffer }: Uint8Array): number {
  return buffer instanceof SharedArrayBuffer ? MAX_SHARED_IN_FLIGHT : MAX_IN_FLIGHT
}

const MAX_NOTICES = 256

/**
 * Notices queued for a slow application. Beyond 256 the oldest are dropped; their producers are
 * rate-limited too. Connection changes are folded into one, which is never dropped, so that the
 * application always learns the current state.
 */
export class WaitingNotices {
  #waiting: Notice[] = []

  get size(): number {
    return this.#waiting.length
  }

  /** Returns the notice that was dropped for this one, if any. */
  add(notice: Notice): Notice | undefined {
    if (notice.type === 'connection') this.#addChange(notice)
    else this.#waiting.push(notice)
    return this.#waiting.length > MAX_NOTICES ? this.#dropOldest() : undefined
  }

  /** Takes all notices, in order. */
  take(): Notice[] {
    const taken = this.#waiting
    this.#waiting = []
    return taken
  }

  /** Two changes merge into one. A change and its reverse cancel out. */
  #addChange(change: ConnectionChange): void {
    const earlier = this.#waiting.find((notice) => notice.type === 'connection')
    if (earlier === undefined) {
      this.#waiting.push(change)
      return
    }
    this.#waiting = this.#waiting.filter((notice) => notice !== earlier)
    if (earlier.previous !== change.connection) this.#waiting.push({ ...change, previous: earlier.previous })
  }

  #dropOldest(): Notice {
    const at = this.#waiting.findIndex(({ type }) => type !== 'connection')
    return this.#waiting.splice(at, 1)[0]
  }
}
