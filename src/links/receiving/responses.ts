/**
 * The responses that wait for one caller. Their work is done, so a caller that reads may use all the
 * memory for responses. One that stops reading loses what others need.
 */
import { type Batch, LinkOutbox, type Outgoing } from '../connection/outbox.ts'
import type { LinkContext } from '../context.ts'
import { numberOf } from '../frames/protocol.ts'
import { SPARED_BYTES } from '../memory-budget.ts'

/**
 * When memory is full, a caller that has read nothing for this long, plus two round trips, loses
 * responses to make room for others.
 */
const MAX_UNREAD_MS = 100
const NOT_WAITING = Number.POSITIVE_INFINITY

export class Responses {
  readonly #context: LinkContext
  readonly #outbox: LinkOutbox
  readonly #onDropped: (id: number) => void
  #unreadSince = NOT_WAITING
  #rttMs = 0

  constructor(context: LinkContext, onDropped: (id: number) => void) {
    this.#context = context
    this.#outbox = new LinkOutbox(context.memory, context.memory.responses)
    this.#onDropped = onDropped
  }

  get bytes(): number {
    return this.#outbox.bytes
  }

  /** When the caller last read something. `NOT_WAITING` if too few responses wait to be worth dropping. */
  get unreadSince(): number {
    return this.#droppableBytes > SPARED_BYTES ? this.#unreadSince : NOT_WAITING
  }

  bytesOf(topic: string): number {
    return this.#outbox.bytesOf(topic)
  }

  /** Small requests can ask for large responses, so no further one runs while many wait. */
  isAtUnsentLimit(topic: string): boolean {
    const { maxUnsentBytes } = this.#context.memory
    return this.bytes >= maxUnsentBytes.link || this.#outbox.bytesOf(topic) >= maxUnsentBytes.topic
  }

  /** `hasRead`: the caller has confirmed something on this link. */
  add(response: Outgoing, hasRead: boolean): void {
    const { memory, environment } = this.#context
    const outbox = this.#outbox
    const maxBytes = hasRead && !outbox.isStalled ? memory.responses.maxBytes : memory.maxQueuedBytes.peer
    if (!outbox.fits(response, maxBytes)) return this.drop(response)
    outbox.push(response)
    if (this.#unreadSince === NOT_WAITING && this.bytes > SPARED_BYTES) this.#unreadSince = environment.now()
  }

  take(batch: Batch): void {
    this.#outbox.take(batch, ignore)
    if (this.bytes === 0) this.#unreadSince = NOT_WAITING
  }

  onCredit(): void {
    this.#outbox.onCredit()
    if (this.#unreadSince !== NOT_WAITING) this.#unreadSince = this.#context.environment.now()
  }

  makeWay(): void {
    if (this.#context.environment.now() - this.#unreadSince >= MAX_UNREAD_MS + 2 * this.#rttMs)
      this.#shortenTo(this.#droppableBytes / 2)
  }

  tick(rttMs: number): void {
    const { peer } = this.#context.memory.maxQueuedBytes
    this.#rttMs = rttMs
    this.#outbox.tick(rttMs)
    if (this.#outbox.isStalled && this.bytes > peer) this.#shortenTo(peer)
  }

  clear(): void {
    this.#outbox.rewind()
    this.#outbox.remove(() => true)
  }

  get #droppableBytes(): number {
    return this.bytes - this.#outbox.begunBytes
  }

  /** Keeps the oldest responses. */
  #shortenTo(bytes: number): void {
    let keptBytes = 0
    const isExcess = ({ size }: Outgoing): boolean => {
      keptBytes += size
      return keptBytes > bytes
    }
    for (const response of this.#outbox.remove(isExcess)) this.drop(response)
  }

  drop({ frame }: Outgoing): void {
    this.#context.counters.add('links.responses.dropped')
    this.#onDropped(numberOf(frame))
  }
}

function ignore(): void {}
