/**
 * A link that this process has dialled. It carries messages and requests, and brings back responses
 * and the topics of the peer.
 *
 *     connecting --topics--> open --retire--> retiring --all was read--> retired --last response--> closed
 */
import type { RemoteError } from '../errors/links.ts'
import { IdMap } from '../util/id-map.ts'
import { readProcesses } from '../wire/messages/link-opener.ts'
import type { LinkContext } from './context.ts'
import { Link } from './link.ts'
import type { Batch, Outbox, Outgoing } from './outbox.ts'
import { encodeFrame, FRAME, FRAME_COST_BYTES, type Frame, MAX_TOPICS } from './protocol.ts'
import { type Carrier, Request, removeRequests } from './request.ts'

/** AES-GCM must not encrypt much more with one key. */
const MAX_SESSION_BYTES = 2 ** 36

/** The peer that a link sends for. Nothing is called after `onRetired` or `onClosed`. */
export interface LinkOwner {
  readonly outbox: Outbox
  /** Messages were lost, and the receiver has not been told. */
  hasGap: boolean
  /** The receiver has sent all its topics. */
  onOpen(topics: ReadonlySet<string>): void
  onOverdue(): void
  onProcesses(ids: readonly number[]): void
  /** The next link may start, since the receiver has read everything that this one has sent. */
  onRetired(): void
  onClosed(reason: string): void
}

export class OutboundLink extends Link implements Carrier {
  state: 'connecting' | 'open' | 'retiring' | 'retired' = 'connecting'
  /** Ticks since the dial, while it is connecting. */
  ticks = 0
  readonly topics = new Set<string>()
  /** The requests that were sent here and wait for their responses. */
  readonly requests = new IdMap<Request>()
  readonly #owner: LinkOwner
  /** The value of `sent` after the last message or gap. */
  #messagesThrough = 0
  #batch: Batch | undefined

  constructor(context: LinkContext, owner: LinkOwner) {
    super(context)
    this.#owner = owner
  }

  /** Moves to a new link without losing anything. */
  retire(): void {
    if (this.state === 'retired') return
    this.state = 'retiring'
    this.sync()
    this.onProgress()
  }

  onSettled(id: number, isAbandoned: boolean): void {
    this.requests.delete(id)
    if (isAbandoned) this.send(FRAME.cancel, id)
    if (this.state === 'retired') this.flushSoon()
  }

  protected handle({ type, number, topic, payload }: Frame): void {
    if (type === FRAME.response) return this.requests.get(number)?.respond(payload)
    if (type === FRAME.failure) return this.#onFailure(number, topic, payload)
    if (type === FRAME.topics) this.send(FRAME.confirm, number)
    if (this.state === 'retired') return
    const { outbox } = this.#owner
    switch (type) {
      case FRAME.subscribe:
        if (this.topics.add(topic).size > MAX_TOPICS) this.close('the peer has too many topics')
        return
      case FRAME.unsubscribe:
        this.topics.delete(topic)
        return outbox.resume(topic)
      case FRAME.topics:
        if (this.state !== 'connecting') return
        this.state = 'open'
        return this.#owner.onOpen(this.topics)
      case FRAME.overdue:
        return this.#owner.onOverdue()
      case FRAME.throttle:
        if (this.topics.has(topic)) outbox.throttle(topic, number)
        return this.flushSoon()
      case FRAME.resume:
        outbox.resume(topic)
        return this.flushSoon()
      case FRAME.saturated:
        for (const request of removeRequests(outbox, topic)) request.fail('full')
        return
      case FRAME.retire:
        return this.retire()
      case FRAME.processes:
        return this.#owner.onProcesses(readProcesses(payload))
    }
  }

  protected fill(batch: Batch): void {
    if (this.state !== 'open') return
    if (this.#owner.hasGap) {
      this.#owner.hasGap = false
      batch.add(encodeFrame(FRAME.gap), FRAME_COST_BYTES)
      this.#messagesThrough = this.sent + batch.cost
    }
    this.#batch = batch
    this.#owner.outbox.take(batch, this.#onSent)
    this.#batch = undefined
  }

  protected onProgress(): void {
    if (this.state === 'open' && this.isEncrypted && this.sentBytes + this.receivedBytes > MAX_SESSION_BYTES)
      return this.retire()
    if (this.state === 'retiring' && this.isDelivered) {
      this.state = 'retired'
      this.#owner.onRetired()
    }
    if (this.state === 'retired' && this.requests.size === 0) this.close('the link was replaced')
  }

  protected onClosed(reason: string): void {
    for (const request of this.requests.values()) request.fail('broken', reason)
    if (this.state === 'retired') return
    if (this.confirmed < this.#messagesThrough) this.#owner.hasGap = true
    this.#owner.onClosed(reason)
  }

  readonly #onSent = (item: Outgoing): void => {
    if (item instanceof Request) {
      item.carrier = this
      this.requests.set(item.id, item)
    } else this.#messagesThrough = this.sent + (this.#batch?.cost ?? 0)
  }

  #onFailure(id: number, reason: string, payload: Uint8Array): void {
    const request = this.requests.get(id)
    if (reason === 'no-subscriber' || reason === 'full') request?.failRemotely(reason, false)
    else if (reason === 'dropped') request?.failRemotely('full', true)
    else request?.failRemotely('threw', true, readError(payload))
  }
}

function readError(payload: Uint8Array): RemoteError {
  try {
    const { message, code } = JSON.parse(Buffer.from(payload).toString())
    const hasCode = typeof code === 'string' || typeof code === 'number'
    return Object.assign(new Error(String(message)), hasCode && { code })
  } catch {
    return new Error('the error cannot be read')
  }
}
