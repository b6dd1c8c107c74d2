/**
 * The frames that wait for one peer, in one queue per topic. The topics take turns, so a busy or
 * throttled topic does not delay the others.
 */
import { Fifo } from '../util/fifo.ts'
import type { LinkContext } from './context.ts'
import {
  encodeFrame,
  encodePartHeader,
  FRAME,
  FRAME_COST_BYTES,
  MAX_PART_BYTES,
  MAX_QUEUED_BYTES,
  payloadStart,
  STALL_TICKS,
} from './protocol.ts'

/** Above this, `publish()` waits. */
const HIGH_WATER_BYTES = 2 ** 20

/** An encoded frame. A published message is in the outboxes of all its receivers. */
export class Outgoing {
  readonly frame: Buffer
  readonly topic: string
  readonly cost: number
  /** Whether it is only for peers that are known to subscribe. */
  readonly isBroadcast: boolean
  outboxes = 0
  /** A socket may still read from the frame, so only the garbage collector may free it. */
  isPinned = false
  /** A cancelled frame is skipped when its turn comes. */
  isCancelled = false

  constructor(frame: Buffer, topic: string, isBroadcast = false) {
    this.isBroadcast = isBroadcast
    this.frame = frame
    this.topic = topic
    this.cost = FRAME_COST_BYTES + frame.length - payloadStart(frame)
  }
}

/** The bytes of one write. */
export class Batch {
  readonly pieces: Uint8Array[] = []
  /** The large frames whose last part is in it. */
  readonly finishedLarge: Outgoing[] = []
  readonly #limit: number
  cost = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  get isFull(): boolean {
    return this.cost >= this.#limit
  }

  add(bytes: Uint8Array, cost: number): void {
    this.pieces.push(bytes)
    this.cost += cost
  }
}

class Lane {
  readonly topic: string
  readonly queue = new Fifo<Outgoing>()
  bytes = 0
  /** What the receiver has granted. Infinite unless the topic is throttled. */
  allowance = Number.POSITIVE_INFINITY
  /** Ticks since the last grant. */
  idleTicks = 0
  room: Promise<void> | undefined

  constructor(topic: string) {
    this.topic = topic
  }
}

export class Outbox {
  bytes = 0
  readonly #memory: LinkContext['memory']
  /** The lanes that have frames or are throttled. The first one is served next. */
  readonly #lanes = new Map<string, Lane>()
  readonly #throttled = new Set<Lane>()
  /** The lanes whose publishers wait, and how to release them. */
  readonly #waiting = new Map<Lane, () => void>()
  /** The lane whose first frame is being sent in parts, and the offset of the next part. */
  #large: Lane | undefined
  #offset = 0
  /** Ticks since a frame was sent. */
  #idleTicks = 0

  constructor(memory: LinkContext['memory']) {
    this.#memory = memory
  }

  bytesOf(topic: string): number {
    return this.bytes === 0 ? 0 : (this.#lanes.get(topic)?.bytes ?? 0)
  }

  /** Whether the limit of the peer or of the process is reached. */
  get isFull(): boolean {
    // Stalled peers may have used up the memory of the process. Those that keep up still get frames.
    const isShort = this.#memory.queuedBytes >= MAX_QUEUED_BYTES.process
    return this.bytes >= (isShort ? MAX_PART_BYTES : MAX_QUEUED_BYTES.peer)
  }

  hasRoomFor(topic: string): boolean {
    return (
      !this.isFull && (this.bytes < MAX_QUEUED_BYTES.topic || this.bytesOf(topic) < MAX_QUEUED_BYTES.topic)
    )
  }

  push(item: Outgoing): void {
    const lane = this.#laneOf(item.topic)
    lane.queue.push(item)
    lane.bytes += item.cost
    this.bytes += item.cost
    if (item.outboxes++ === 0) this.#memory.queuedBytes += item.cost
  }

  /** Notes a dropped message behind the frames of its topic. Returns false if there are none. */
  pushGap({ topic, isBroadcast }: Outgoing): boolean {
    const queue = this.#lanes.get(topic)?.queue
    if (queue === undefined || queue.length === 0) return false
    const isNoted = queue.at(queue.length - 1).frame[0] === FRAME.gap
    if (!isNoted) this.push(new Outgoing(encodeFrame(FRAME.gap, 0, topic), topic, isBroadcast))
    return true
  }

  /** Fills the batch. `onSent` is called for each frame whose last byte is in it. */
  take(batch: Batch, onSent: (item: Outgoing) => void): void {
    for (let hasMoved = true; hasMoved && this.bytes > 0; ) {
      hasMoved = false
      for (const lane of this.#lanes.values()) {
        if (batch.isFull) break
        const large = this.#large
        if (!this.#serve(lane, batch, onSent)) continue
        hasMoved = true
        this.#idleTicks = 0
        this.#lanes.delete(lane.topic)
        if (lane.bytes > 0 || this.#throttled.has(lane)) this.#lanes.set(lane.topic, lane)
        // Lanes that were skipped get the next turn for a large frame.
        if (large !== this.#large) break
      }
    }
    this.#releasePublishers()
  }

  /** Removes and returns the frames that match, in the order of each topic. */
  remove(matches: (item: Outgoing) => boolean): Outgoing[] {
    const removed: Outgoing[] = []
    for (const lane of this.#lanes.values()) {
      const begun = lane === this.#large ? lane.queue.first : undefined
      lane.queue.keep((item) => {
        if (item === begun || !matches(item)) return true
        removed.push(item)
        this.#release(lane, item)
        return false
      })
      if (lane.bytes === 0 && !this.#throttled.has(lane)) this.#lanes.delete(lane.topic)
    }
    this.#releasePublishers()
    return removed
  }

  *[Symbol.iterator](): Iterator<Outgoing> {
    for (const { queue } of this.#lanes.values()) yield* queue
  }

  /** Prepares for a new link. A frame that was sent in part starts again, and no topic is throttled. */
  rewind(): void {
    const begun = this.#large?.queue.first
    if (begun !== undefined) begun.isPinned = true
    this.#large = undefined
    for (const { topic } of this.#throttled) this.resume(topic)
  }

  throttle(topic: string, grant: number): void {
    const lane = this.#laneOf(topic)
    lane.allowance = grant + (this.#throttled.has(lane) ? lane.allowance : 0)
    lane.idleTicks = 0
    this.#throttled.add(lane)
  }

  resume(topic: string): void {
    const lane = this.#lanes.get(topic)
    if (lane === undefined || !this.#throttled.delete(lane)) return
    lane.allowance = Number.POSITIVE_INFINITY
    if (lane.bytes === 0) this.#lanes.delete(topic)
  }

  /** Undefined if there is room for more messages of a topic. Otherwise resolves when there is. */
  room(topic: string): Promise<void> | undefined {
    if (this.bytes <= HIGH_WATER_BYTES && this.#throttled.size <= 1) return undefined
    const lane = this.#lanes.get(topic)
    if (lane === undefined || !this.#holdsUp(lane)) return undefined
    lane.room ??= new Promise((resolve) => this.#waiting.set(lane, resolve))
    return lane.room
  }

  tick(): void {
    this.#idleTicks = this.#unthrottledBytes > 0 ? this.#idleTicks + 1 : 0
    for (const lane of this.#throttled) lane.idleTicks += 1
    this.#releasePublishers()
  }

  /** A slow receiver sets the pace of publishers. A stalled one does not. */
  #holdsUp(lane: Lane): boolean {
    if (this.#throttled.has(lane))
      return lane.idleTicks < STALL_TICKS && lane.bytes > HIGH_WATER_BYTES / this.#throttled.size
    return this.#idleTicks < STALL_TICKS && this.#unthrottledBytes > HIGH_WATER_BYTES
  }

  get #unthrottledBytes(): number {
    let { bytes } = this
    for (const lane of this.#throttled) bytes -= lane.bytes
    return bytes
  }

  #releasePublishers(): void {
    if (this.#waiting.size === 0) return
    for (const [lane, resolve] of this.#waiting) {
      if (this.#holdsUp(lane)) continue
      this.#waiting.delete(lane)
      lane.room = undefined
      resolve()
    }
  }

  /** Gives a lane its turn of about one part. Returns whether it could use it. */
  #serve(lane: Lane, batch: Batch, onSent: (item: Outgoing) => void): boolean {
    const { cost } = batch
    const { bytes } = lane
    while (batch.cost - cost < MAX_PART_BYTES) {
      const item = lane.queue.first
      if (item === undefined) break
      if (lane === this.#large) {
        if (!this.#addPart(item, batch)) return true
        batch.finishedLarge.push(item)
        this.#finish(lane, item, onSent)
        return true
      }
      if (item.isCancelled) this.#finish(lane, item, onSent)
      else if (lane.allowance <= 0) break
      else if (item.cost <= FRAME_COST_BYTES + MAX_PART_BYTES) {
        batch.add(item.frame, item.cost)
        this.#finish(lane, item, onSent)
      } else if (this.#large === undefined) {
        this.#large = lane
        this.#offset = payloadStart(item.frame)
        batch.add(item.frame.subarray(0, this.#offset), FRAME_COST_BYTES)
      } else break
    }
    return lane.bytes < bytes
  }

  /** Returns whether it was the last part. */
  #addPart({ frame, isCancelled }: Outgoing, batch: Batch): boolean {
    const part = frame.subarray(this.#offset, this.#offset + (isCancelled ? 0 : MAX_PART_BYTES))
    batch.add(encodePartHeader(part.length), FRAME_COST_BYTES)
    batch.add(part, part.length)
    this.#offset += part.length
    if (isCancelled || this.#offset === frame.length) this.#large = undefined
    return this.#large === undefined
  }

  #finish(lane: Lane, item: Outgoing, onSent: (item: Outgoing) => void): void {
    lane.queue.shift()
    this.#release(lane, item)
    if (item.isCancelled) return
    lane.allowance -= item.cost
    onSent(item)
  }

  #release(lane: Lane, item: Outgoing): void {
    lane.bytes -= item.cost
    this.bytes -= item.cost
    if (--item.outboxes === 0) this.#memory.queuedBytes -= item.cost
  }

  #laneOf(topic: string): Lane {
    let lane = this.#lanes.get(topic)
    if (lane === undefined) {
      lane = new Lane(topic)
      this.#lanes.set(topic, lane)
    }
    return lane
  }
}
