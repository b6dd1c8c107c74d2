/**
 * Coalesces events before delivery, like Serf's `coalesce.go`, so that many changes in a short time
 * produce few events.
 *
 *     events ---> member events --> WaitingMembers --+
 *            '--> user events ----> UserCoalescer ---+--> delivery
 *            '--> all others ------------------------+
 *
 * A coalescer is enabled if both of its periods are above 0. It flushes after the quiescent period
 * without a new event, or the coalesce period after its first event. Member events also wait for a
 * slow application.
 *
 * Only events are delayed, never the mirror. Serf keeps the latest event of each member and repeats
 * an update at every flush. Here each event is delivered once, and the events of a member always
 * form a valid sequence.
 */

import type { Clock, TimedComponent } from '../../mail/actor.ts'
import { type DeliveredState, recordsOf } from '../../mail/event-folding.ts'
import { appendRecord, continueEvent, EVENT, EventReader } from '../../mail/event-records.ts'
import type { EventDelivery, MirrorUpdate } from '../../mail/mail.ts'
import { coalesceEvents, type WaitingMember, WaitingMembers } from '../../mail/waiting-members.ts'
import { ByteBuffer } from '../../util/byte-buffer.ts'
import { isEqual, toLatin } from '../../util/bytes.ts'
import type { Gauges } from '../../util/metric-names.ts'
import { formatIp } from '../../wire/address.ts'
import { Delivery, type EventHold, keyOf } from './delivery.ts'

/** In milliseconds; 0 disables a coalescer. */
export interface CoalesceRules {
  coalescePeriod: number
  quiescentPeriod: number
  userCoalescePeriod: number
  userQuiescentPeriod: number
}

export class Coalescing implements EventHold, TimedComponent {
  readonly delivery: Delivery
  readonly #clock: Clock
  readonly #memberWindow: Window
  readonly #userWindow: Window
  readonly #members = new WaitingMembers<number, Uint8Array>('first event')
  readonly #users = new UserCoalescer()

  constructor(rules: CoalesceRules, clock: Clock, deliver: (mail: EventDelivery | MirrorUpdate) => void) {
    this.#clock = clock
    this.#memberWindow = new Window(rules.coalescePeriod, rules.quiescentPeriod)
    this.#userWindow = new Window(rules.userCoalescePeriod, rules.userQuiescentPeriod)
    this.delivery = new Delivery(deliver, this)
  }

  /**
   * Adds packed events from gossip, and takes ownership of the buffer. `through` is the number of
   * the last event.
   */
  add(bytes: Uint8Array, through: number): void {
    // Events that are due are older than these.
    this.wake()
    this.delivery.add(bytes, through)
    if (this.#users.isFull) this.#flushUsers()
  }

  /** The application has handled the deliveries up to this number. */
  onEventsHandled(seq: number): void {
    this.delivery.acknowledge(seq)
    this.wake()
  }

  /** Sends all events now, even if the application has not handled earlier ones. */
  flush(): void {
    this.#flushUsers()
    this.delivery.acknowledge(Number.POSITIVE_INFINITY)
  }

  get wakeAt(): number {
    const membersAt = this.delivery.hasCredit ? this.#memberWindow.endsAt : Number.POSITIVE_INFINITY
    return Math.min(membersAt, this.#userWindow.endsAt)
  }

  wake(): void {
    const { now } = this.#clock
    if (now >= this.#userWindow.endsAt) this.#flushUsers()
    if (now >= this.#memberWindow.endsAt && this.delivery.hasCredit) {
      this.#memberWindow.close()
      const { bytes, count } = grouped(this.#members.takeAll())
      if (count > 0) this.delivery.addHeld(bytes, count)
    }
  }

  takes(record: EventReader, known: DeliveredState): boolean {
    if (!record.isMember) {
      if (!this.#userWindow.isOn || record.kind !== EVENT.userEvent || !record.mayCoalesce) return false
      this.#users.hold(record)
      this.#userWindow.extend(this.#clock.now)
      return true
    }
    if (!this.#memberWindow.isOn) return false
    if (record.kind === EVENT.memberState) this.#members.change(keyOf(record), record.record)
    else {
      this.#members.add(keyOf(record), record.kind, record.record, known)
      this.#memberWindow.extend(this.#clock.now)
    }
    return true
  }

  get heldMembers(): number {
    return this.#members.size
  }

  get gauges(): Gauges {
    return {
      'coalesce.members': this.#members.size,
      'coalesce.events': this.#users.size,
      'coalesce.merged': this.#users.merged,
    }
  }

  #flushUsers(): void {
    this.#userWindow.close()
    const { bytes, count } = this.#users.flush()
    if (count > 0) this.delivery.addHeld(bytes, count)
  }
}

/** The period for which a coalescer holds events. It starts with the first event. */
class Window {
  readonly #period: number
  readonly #quiescent: number
  #periodEndsAt = Number.POSITIVE_INFINITY
  #quietAt = Number.POSITIVE_INFINITY

  constructor(period: number, quiescent: number) {
    this.#period = period
    this.#quiescent = quiescent
  }

  get isOn(): boolean {
    return this.#period > 0 && this.#quiescent > 0
  }

  /** `Infinity` if no event is held. */
  get endsAt(): number {
    return Math.min(this.#periodEndsAt, this.#quietAt)
  }

  /** Records another event. */
  extend(now: number): void {
    if (this.#periodEndsAt === Number.POSITIVE_INFINITY) this.#periodEndsAt = now + this.#period
    this.#quietAt = now + this.#quiescent
  }

  close(): void {
    this.#periodEndsAt = Number.POSITIVE_INFINITY
    this.#quietAt = Number.POSITIVE_INFINITY
  }
}

/** The result of a flush: packed records and their count. */
interface Flushed {
  bytes: Uint8Array
  count: number
}

/** The order of events in a flush, which is valid for a member that has two. */
const FLUSH_ORDER = [
  EVENT.memberJoin,
  EVENT.memberUpdate,
  EVENT.memberLeave,
  EVENT.memberFailed,
  EVENT.memberReap,
]

/**
 * One event per type, with all its members. If a row was reused, the events of its current member
 * come last.
 */
function grouped(members: readonly WaitingMember<Uint8Array>[]): Flushed {
  const present = new Map(members.map((member) => [new EventReader(member.newest).row, member]))
  const replaced = members.filter((member) => present.get(new EventReader(member.newest).row) !== member)
  const byteBuffer = new ByteBuffer()
  const count = writeGroups(replaced, byteBuffer) + writeGroups(present.values(), byteBuffer)
  return { bytes: byteBuffer.take(), count }
}

function writeGroups(members: Iterable<WaitingMember<Uint8Array>>, byteBuffer: ByteBuffer): number {
  const groups = new Map<number, Uint8Array[]>(FLUSH_ORDER.map((kind) => [kind, []]))
  for (const member of members) {
    const events = coalesceEvents(member, isUpdated)
    for (const [i, record] of recordsOf(events, member.newest).entries()) groups.get(events[i])?.push(record)
  }
  let count = 0
  for (const records of groups.values()) {
    for (const record of records.slice(0, -1)) continueEvent(record)
    for (const record of records) appendRecord(byteBuffer, record)
    count += records.length
  }
  return count
}

function isUpdated(first: Uint8Array, newest: Uint8Array): boolean {
  const [before, now] = [new EventReader(first), new EventReader(newest)]
  const isMoved = before.port !== now.port || formatIp(before.address) !== formatIp(now.address)
  return isMoved || !isEqual(before.meta, now.meta) || !isEqual(before.versions, now.versions)
}

interface HeldName {
  lamportTime: number
  records: Uint8Array[]
}

/** Limits on held user events. Reaching one causes an early flush. */
const MAX_EVENTS = 16_384
const MAX_EVENT_BYTES = 4 * 1024 * 1024

/** Holds the user events with the highest Lamport time for each name, and drops older ones. */
class UserCoalescer {
  readonly #byName = new Map<string, HeldName>()
  #count = 0
  #bytes = 0
  /** The number of events that were superseded by newer ones with the same name. */
  merged = 0

  get size(): number {
    return this.#count
  }

  get isFull(): boolean {
    return this.#count >= MAX_EVENTS || this.#bytes >= MAX_EVENT_BYTES
  }

  /** Holds a user event whose sender allows coalescing. */
  hold(reader: EventReader): void {
    const { eventName, lamportTime } = reader
    const name = toLatin(eventName, 0, eventName.length)
    let held = this.#byName.get(name)
    if (held !== undefined && lamportTime < held.lamportTime) {
      this.merged += 1
      return
    }
    if (held === undefined || lamportTime > held.lamportTime) {
      this.#drop(held)
      held = { lamportTime, records: [] }
      // Move the name to the end, so that events are ordered by their last change.
      this.#byName.delete(name)
      this.#byName.set(name, held)
    }
    held.records.push(reader.record)
    this.#count += 1
    this.#bytes += reader.length
  }

  flush(): Flushed {
    const byteBuffer = new ByteBuffer()
    for (const { records } of this.#byName.values())
      for (const record of records) appendRecord(byteBuffer, record)
    const count = this.#count
    this.#byName.clear()
    this.#count = 0
    this.#bytes = 0
    return { bytes: byteBuffer.take(), count }
  }

  #drop(held: HeldName | undefined): void {
    if (held === undefined) return
    this.#count -= held.records.length
    this.merged += held.records.length
    for (const { length } of held.records) this.#bytes -= length
  }
}
