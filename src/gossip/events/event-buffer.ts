/**
 * Recent user events and queries, like Serf's `eventBuffer` and `queryBuffer`: one slot per Lamport
 * time, modulo the buffer length. They deduplicate messages. The user events are also part of every
 * push/pull.
 *
 * Serf scans a slot's list, which is quadratic when many events share a Lamport time. Here a long
 * slot has a hash index.
 */
import type { SeenEvent } from '../../mail/event-records.ts'
import { isEqualRange } from '../../util/bytes.ts'

interface Slot {
  lamportTime: number
  events: SeenEvent[]
  bytes: number
  index: Map<number, SeenEvent[]> | undefined
}

/** Longer slots have an index. */
const MAX_SCAN_LENGTH = 8
/**
 * The average over all slots. Beyond it, new entries are rejected, which happens only in a flood.
 */
const MAX_EVENTS_PER_SLOT = 64
const MEBIBYTE = 1024 * 1024
/**
 * Once the buffer holds this many bytes, a Lamport time that already has an event accepts no more.
 * Otherwise a flood with one Lamport time would evict older events.
 */
const CROWDED_BYTES = 8 * MEBIBYTE
/**
 * The size limit for all events in a push/pull. Beyond it the oldest are dropped, as if the buffer
 * were shorter. Peers accept 20 MiB of events, names and times in total.
 */
const MAX_BYTES = 12 * MEBIBYTE
/** Bytes that a push/pull adds to each event, and to each slot. */
const EVENT_OVERHEAD_BYTES = 32

/** Whether a message is new. `old`: too old to tell. `full`: there is no room for it. */
export type SeenStatus = 'new' | 'seen' | 'old' | 'full'

export class SeenEvents {
  readonly #length: number
  /** Only as long as the highest slot in use, since most buffers are never full. */
  readonly #slots: (Slot | undefined)[] = []
  #held = 0
  #bytes = 0
  /** Events before this time were evicted. They count as old if they arrive again. */
  #droppedBefore = 0
  #newest = 0
  /**
   * Events before this time are rejected. Set by snapshots, and by joins that ignore old events.
   */
  minTime = 0

  constructor(length: number) {
    this.#length = length
  }

  get length(): number {
    return this.#length
  }

  /**
   * Whether an event should be delivered. `clock` is the event clock after witnessing
   * `lamportTime`. To Serf, events with the same time, name and payload are one event. Sequence
   * numbers tell them apart, and replace `minTime` in deciding whether they are old.
   */
  statusOf(
    lamportTime: number,
    clock: number,
    event: SeenEvent,
    by: 'content' | 'number' = 'content',
    minTime = this.minTime,
  ): SeenStatus {
    const { length } = this
    if (by === 'content' && lamportTime < minTime) return 'old'
    if (lamportTime < this.#droppedBefore) return 'old'
    if (clock > length && lamportTime < clock - length) return 'old'
    const slot = this.#slots[lamportTime % length]
    if (slot === undefined || slot.lamportTime !== lamportTime) return 'new'
    if (has(slot, event, by)) return 'seen'
    return this.#held >= MAX_EVENTS_PER_SLOT * length || this.#bytes >= CROWDED_BYTES ? 'full' : 'new'
  }

  /** Adds a new event. If its slot holds another Lamport time, the slot is cleared first. */
  add(lamportTime: number, event: SeenEvent): void {
    const { length } = this
    const slot = this.#slots[lamportTime % length]
    const bytes = event.bytes.length
    this.#held += 1
    this.#bytes += bytes
    this.#newest = Math.max(this.#newest, lamportTime)
    this.#addToBuffer(slot, lamportTime, event, bytes)
    if (this.stateBytes > MAX_BYTES) this.#dropOldest()
  }

  /** An upper bound of the size of all events in a push/pull. */
  get stateBytes(): number {
    return this.#bytes + (this.#held + this.#slots.length) * EVENT_OVERHEAD_BYTES + this.#length
  }

  /** Drops the events with the oldest Lamport times until the others fit. */
  #dropOldest(): void {
    const length = this.#length
    let time = Math.max(this.#droppedBefore, this.#newest - length + 1)
    for (; this.stateBytes > MAX_BYTES && time <= this.#newest; time++) {
      const slot = this.#slots[time % length]
      if (slot === undefined) continue
      this.#held -= slot.events.length
      this.#bytes -= slot.bytes
      this.#slots[time % length] = undefined
    }
    this.#droppedBefore = time
  }

  #addToBuffer(slot: Slot | undefined, lamportTime: number, event: SeenEvent, bytes: number): void {
    const { length } = this
    if (slot !== undefined && slot.lamportTime === lamportTime) {
      slot.bytes += bytes
      addToSlot(slot, event)
      return
    }
    if (slot === undefined) {
      const index = lamportTime % length
      while (this.#slots.length < index) this.#slots.push(undefined)
      this.#slots[index] = { lamportTime, events: [event], bytes, index: undefined }
      return
    }
    // Reuse the slot and its list. Otherwise each event would leave three objects as garbage.
    this.#held -= slot.events.length
    this.#bytes -= slot.bytes
    slot.bytes = bytes
    slot.lamportTime = lamportTime
    if (slot.events.length > 1) slot.events.length = 1
    slot.events[0] = event
    slot.index = undefined
  }

  /** All slots in the order of a push/pull. Empty ones are undefined. */
  get slots(): readonly (Readonly<Slot> | undefined)[] {
    return Array.from({ length: this.#length }, (_, index) => this.#slots[index])
  }
}

function has(slot: Slot, event: SeenEvent, by: 'content' | 'number'): boolean {
  const candidates = slot.index === undefined ? slot.events : (slot.index.get(hashOf(event)) ?? [])
  return candidates.some(
    (known) =>
      (by === 'content' || (known.seq === event.seq && known.processNumber === event.processNumber)) &&
      isSame(known, event),
  )
}

function addToSlot(slot: Slot, event: SeenEvent): void {
  slot.events.push(event)
  if (slot.events.length <= MAX_SCAN_LENGTH) return
  if (slot.index === undefined) {
    slot.index = new Map()
    for (const known of slot.events) addTo(slot.index, known)
  } else addTo(slot.index, event)
}

function addTo(index: Map<number, SeenEvent[]>, event: SeenEvent): void {
  const hash = hashOf(event)
  const same = index.get(hash)
  if (same === undefined) index.set(hash, [event])
  else same.push(event)
}

/** Whether two events have the same name and payload. */
export function isSame(a: SeenEvent, b: SeenEvent): boolean {
  return (
    isEqualRange(a.bytes, a.payloadStart, a.payloadEnd, b.bytes, b.payloadStart, b.payloadEnd) &&
    isEqualRange(a.bytes, a.nameStart, a.nameEnd, b.bytes, b.nameStart, b.nameEnd)
  )
}

function hashOf(event: SeenEvent): number {
  let hash = 0x811c9dc5
  for (let i = event.nameStart; i < event.nameEnd; i++) hash = Math.imul(hash ^ event.bytes[i], 0x01000193)
  hash = Math.imul(hash ^ 0xff, 0x01000193)
  for (let i = event.payloadStart; i < event.payloadEnd; i++)
    hash = Math.imul(hash ^ event.bytes[i], 0x01000193)
  return hash
}

interface QuerySlot {
  lamportTime: number
  ids: Set<number>
}

/**
 * Recent queries. IDs are hashed, so a flood with one Lamport time costs no more than other
 * queries.
 */
export class SeenQueries {
  readonly #length: number
  /** Only as long as the highest slot in use, since most buffers are never full. */
  readonly #slots: (QuerySlot | undefined)[] = []
  #held = 0

  constructor(length: number) {
    this.#length = length
  }

  /**
   * Whether a query should be handled. If so, it is added. `clock` is the query clock after
   * witnessing `lamportTime`.
   */
  add(lamportTime: number, clock: number, id: number): SeenStatus {
    const length = this.#length
    if (clock > length && lamportTime < clock - length) return 'old'
    const slot = this.#slots[lamportTime % length]
    const isSameTime = slot !== undefined && slot.lamportTime === lamportTime
    if (isSameTime && slot.ids.has(id)) return 'seen'
    if (this.#held >= MAX_EVENTS_PER_SLOT * length && isSameTime) return 'full'
    this.#held += 1
    if (isSameTime) slot.ids.add(id)
    else {
      this.#held -= slot?.ids.size ?? 0
      while (this.#slots.length < lamportTime % length) this.#slots.push(undefined)
      this.#slots[lamportTime % length] = { lamportTime, ids: new Set([id]) }
    }
    return 'new'
  }
}
