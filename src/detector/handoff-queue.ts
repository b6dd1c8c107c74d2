/**
 * Messages for gossip: all that come in packets and are not about probing. The first packet of a
 * burst is sent at once. What follows within 5 ms is gathered and sent in one buffer, since one
 * mail per message takes twice the processor time.
 *
 *     packets    a    b c  d      e                        f
 *     sent       a         b c d       e                   f
 *     ms         0         5           10                  30
 *
 * A long burst is gathered for 20 ms. If there is much of it, the short time stays. Up to 10,000
 * events a second, most of the time goes into waking the three threads. A longer time would delay
 * each event at every member that passes it on.
 *
 * Duplicates of a broadcast wake nobody. They go with the next news, or after a quarter of a second.
 *
 * As in memberlist, the queue has two lanes, and each may hold `handoffQueueDepth` messages, with
 * those that gossip has not taken yet. Beyond it messages are dropped and counted. Gossip gets them
 * again from another peer or in a push/pull. A message counts once more for each 2 KiB, so that the
 * depth also limits memory.
 */
import type { Clock, Lane, TimedPart } from '../actors/actor.ts'
import { addMessage, addSource } from '../actors/message-batches.ts'
import { ByteBuffer } from '../util/byte-buffer.ts'
import type { Counters } from '../util/counters.ts'
import type { DetectorEnvironment } from './environment.ts'
import { RecentBroadcasts } from './recent-broadcasts.ts'

/**
 * Milliseconds for which messages are gathered: enough for hundreds of them, and little beside a
 * gossip interval of 100 ms or more.
 */
export const BATCH_DELAY_MS = 5
export const BURST_BATCH_DELAY_MS = 20
export const DUPLICATE_BATCH_DELAY_MS = 250
/** A burst is long after so many buffers without a pause between them. */
export const LONG_BURST_BATCHES = 8
/** A pause is longer than so many times the time of a long burst. Timers ring late. */
const BURST_GAP_FACTOR = 2
/**
 * With so much weight a buffer is sent after the short time even in a long burst. At 100,000
 * messages a second that much comes in 5 ms.
 */
const FLUSH_WEIGHT = 512
/**
 * From this weight on all messages count as news. So a flood is not hashed, and duplicates cannot
 * fill the shortest queue.
 */
const MAX_DEDUP_WEIGHT = 12
/** Messages count once more for each 2 KiB. */
const WEIGHT_SHIFT = 11

interface MessageBatch {
  readonly lane: Lane
  readonly byteBuffer: ByteBuffer
  weight: number
  readonly dropped: 'drop.handoff-alive' | 'drop.handoff-others'
}

export interface HandoffServices {
  settings: { readonly handoffQueueDepth: number }
  environment: Pick<DetectorEnvironment, 'gossip'>
  clock: Clock
  counters: Counters
}

export class HandoffQueue implements TimedPart {
  /** Whether the packet that is being read counts as a fan-out that has reached every member. */
  cameByFanOut = false
  readonly #services: HandoffServices
  readonly #lanes: Record<Lane, MessageBatch> = {
    alive: { lane: 'alive', byteBuffer: new ByteBuffer(), weight: 0, dropped: 'drop.handoff-alive' },
    others: { lane: 'others', byteBuffer: new ByteBuffer(), weight: 0, dropped: 'drop.handoff-others' },
  }
  readonly #recent = new RecentBroadcasts()
  /** Whether a message waits that is no duplicate. */
  #hasNewMessages = false
  /** When the first of the waiting messages came. */
  #firstAt = 0
  #sentAt = Number.NEGATIVE_INFINITY
  /** Buffers of this burst. */
  #burst = 0
  /** Weight of both lanes. */
  #weight = 0
  /** The last address that was written to the lane of alive messages. */
  #source = ''

  constructor(services: HandoffServices) {
    this.#services = services
  }

  get wakeAt(): number {
    if (this.#weight === 0) return Number.POSITIVE_INFINITY
    return this.#hasNewMessages ? this.#sentAt + this.#batchDelay : this.#firstAt + DUPLICATE_BATCH_DELAY_MS
  }

  /**
   * Copies a message, whose type byte is at `start`. After the last message of a packet `wake`
   * must be called. `ip` is the source of an alive message: gossip limits how many new names
   * come from one address.
   */
  add(lane: Lane, bytes: Uint8Array, start: number, end: number, ip = ''): void {
    const { settings, environment, counters, clock } = this.#services
    const gathered = this.#lanes[lane]
    const weight = 1 + ((end - start) >>> WEIGHT_SHIFT)
    if (environment.gossip.backlog(lane) + gathered.weight + weight > settings.handoffQueueDepth) {
      return counters.add(gathered.dropped)
    }
    if (lane === 'alive' && ip !== this.#source) {
      addSource(gathered.byteBuffer, ip)
      this.#source = ip
    }
    addMessage(gathered.byteBuffer, bytes, start, end, this.cameByFanOut)
    if (this.#weight === 0) this.#firstAt = clock.now
    if (this.#weight >= MAX_DEDUP_WEIGHT || !this.#recent.isDuplicate(bytes, start, end, clock.now))
      this.#hasNewMessages = true
    gathered.weight += weight
    this.#weight += weight
  }

  /** Sends what was gathered, if it is due. */
  wake(): void {
    const { now } = this.#services.clock
    // Compared in the form in which `wakeAt` is computed: a difference might be rounded to less
    // than the time for gathering.
    if (now < this.wakeAt) return
    this.#send(this.#lanes.alive)
    this.#send(this.#lanes.others)
    this.#burst = now <= this.#sentAt + BURST_GAP_FACTOR * BURST_BATCH_DELAY_MS ? this.#burst + 1 : 0
    this.#sentAt = now
    this.#weight = 0
    this.#hasNewMessages = false
  }

  get #batchDelay(): number {
    return this.#burst < LONG_BURST_BATCHES || this.#weight >= FLUSH_WEIGHT
      ? BATCH_DELAY_MS
      : BURST_BATCH_DELAY_MS
  }

  #send(gathered: MessageBatch): void {
    if (gathered.weight === 0) return
    const { lane, byteBuffer, weight } = gathered
    gathered.weight = 0
    if (lane === 'alive') this.#source = ''
    this.#services.environment.gossip.send({ type: 'messages', lane, weight, bytes: byteBuffer.take() })
  }
}
