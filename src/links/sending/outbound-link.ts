/**
 * A link that this process has dialled. It carries messages and requests, and brings back responses
 * and the topics of the peer.
 *
 *     connecting --topics--> open --retire--> retiring --all was read--> retired --last response--> closed
 *
 * A link that does not need the topics opens with the peer's `hello` already.
 */
import type { RemoteError } from '../../errors/links.ts'
import { IdMap } from '../../util/id-map.ts'
import { printable } from '../../util/printable.ts'
import { readProcesses } from '../../wire/messages/link-opener.ts'
import { Link } from '../connection/link.ts'
import type { Batch, Outbox, Outgoing } from '../connection/outbox.ts'
import type { LinkContext } from '../context.ts'
import { FEATURE, OWN_FEATURES } from '../frames/hello.ts'
import {
  FRAME,
  type Frame,
  MAX_ERROR_LENGTH,
  MAX_PEER_TOPICS,
  MAX_TOPICS,
  NULL_RESPONSE,
} from '../frames/protocol.ts'
import { type Carrier, Request, removeRequests } from './request.ts'
import type { SkippedTopics } from './skipped-topics.ts'

/** AES-GCM must not encrypt much more with one key. */
const MAX_SESSION_BYTES = 2 ** 36
/** So few topics are always requested, which spares a later `publish()` from sending to a non-subscriber. */
const MAX_EAGER_TOPICS = 256
/** JSON escapes a character in at most six bytes. */
const MAX_ERROR_BYTES = 16 * MAX_ERROR_LENGTH

/** The peer that a link sends for. Only `onOverdue` is called after `onRetired`, and nothing after `onClosed`. */
export interface LinkOwner {
  readonly outbox: Outbox
  /** Messages were lost, and the receiver has not been told. */
  hasGap: boolean
  /** Messages were sent. If the link breaks, the next one must say whether any is missing. */
  owesGoodbye: boolean
  readonly skipped: SkippedTopics
  /** The receiver has proved that it has the keys. */
  onAuthenticated(link: OutboundLink): void
  onOpen(link: OutboundLink): void
  /** The receiver has sent all its topics. The set follows their changes. */
  onTopics(topics: ReadonlySet<string>): void
  /** A subscription became ready before this process knew of it: one of `topics`, or any. */
  onOverdue(topics: ReadonlySet<string> | undefined): void
  onProcesses(ids: readonly number[]): void
  onOffer(link: OutboundLink, port: number, token: Uint8Array): void
  /** The next link may start, since the receiver has read everything that this one has sent. */
  onRetired(): void
  onClosed(reason: string): void
}

export class OutboundLink extends Link implements Carrier {
  state: 'connecting' | 'open' | 'retiring' | 'retired' = 'connecting'
  /** Ticks since the dial, while it is connecting. */
  ticks = 0
  /** Whether the peer has sent all its topics. */
  hasTopics = false
  /** The requests that were sent here and wait for their responses. */
  readonly requests = new IdMap<Request>()
  readonly #owner: LinkOwner
  readonly #topics = new Set<string>()
  #topicsAtHello = 0
  #isWatching = false
  /** The value of `sent` after the last message or gap. */
  #messagesThrough = 0
  #batch: Batch | undefined
  /** The previous link has ended without a goodbye. */
  #mustAccount: boolean
  #takesOffer: boolean

  constructor(context: LinkContext, owner: LinkOwner, takesOffer: boolean) {
    super(context)
    this.#owner = owner
    this.#mustAccount = owner.owesGoodbye
    this.#takesOffer = takesOffer
    this.sendHello(0, OWN_FEATURES | (takesOffer ? FEATURE.direct : 0))
  }

  get topicCount(): number {
    return this.hasTopics ? this.#topics.size : this.#topicsAtHello
  }

  /** Asks for the topics of the peer. A link that is still connecting waits for them. */
  watchTopics(): void {
    if (!this.#isWatching) this.send(FRAME.watch)
    this.#isWatching = true
  }

  /** Asks whether subscriptions are on their way. The reply also shows that the connection works. */
  checkTopics(): void {
    const { skipped } = this.#owner
    if (!skipped.isEmpty && this.supports('completeness')) this.send(FRAME.watch, skipped.startCheck())
    this.ping()
  }

  /** Tells the receiver whether the messages that it has are all. */
  sayGoodbye(hasGap: boolean): void {
    if (hasGap || this.#owner.owesGoodbye) this.writeNow(hasGap ? FRAME.gap : FRAME.complete)
    this.#owner.owesGoodbye = false
  }

  onSkipped({ type, number }: Frame): void {
    if (type === FRAME.response) this.requests.get(number)?.failRemotely('full', true)
  }

  /** Moves to a new link without losing anything. */
  retire(): void {
    if (this.state === 'retired') return
    if (this.state === 'open' && !this.#owner.skipped.isEmpty) this.checkTopics()
    this.state = 'retiring'
    this.sync()
    this.onProgress()
  }

  onSettled(id: number, isAbandoned: boolean): void {
    this.requests.delete(id)
    if (isAbandoned) this.send(FRAME.cancel, id)
    if (this.state === 'retired') this.flushSoon()
  }

  protected onAuthenticated(): void {
    if (this.state !== 'retired') this.#owner.onAuthenticated(this)
  }

  protected handle({ type, number, topic, payload, text }: Frame): void {
    if (type === FRAME.response)
      return this.requests.get(number)?.respond(text ?? payload, topic === NULL_RESPONSE)
    if (type === FRAME.failure) return this.#onFailure(number, topic, payload)
    if (type === FRAME.topics) this.send(FRAME.confirm, number)
    const isCurrent = this.state !== 'retired' && this.hasTopics
    if (type === FRAME.overdue)
      return this.#owner.onOverdue(number === 1 && isCurrent ? this.#topics : undefined)
    if (this.state === 'retired') return
    const { outbox } = this.#owner
    switch (type) {
      case FRAME.hello:
        return this.#onHello(number)
      case FRAME.subscribe:
        if (this.#topics.add(topic).size > MAX_PEER_TOPICS) this.onViolation('the peer has too many topics')
        return this.context.topicsChanged(topic)
      case FRAME.unsubscribe:
        this.#topics.delete(topic)
        this.context.topicsChanged(topic)
        outbox.resume(topic)
        return this.flushSoon()
      case FRAME.topics:
        return this.#onTopics()
      case FRAME.checked:
        return this.#owner.skipped.onChecked(number)
      case FRAME.throttle:
        if (!outbox.throttle(topic, number)) return this.onViolation('the peer throttles too many topics')
        return this.flushSoon()
      case FRAME.resume:
        outbox.resume(topic)
        return this.flushSoon()
      case FRAME.saturated:
        for (const request of removeRequests(outbox, topic)) request.fail('full')
        return
      case FRAME.offer:
        if (this.#takesOffer) this.#owner.onOffer(this, number, payload)
        this.#takesOffer = false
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
      batch.addControl(FRAME.gap)
      this.#messagesThrough = this.window.sent + batch.cost
    } else if (this.#mustAccount) batch.addControl(FRAME.complete)
    this.#mustAccount = false
    this.#batch = batch
    this.#owner.outbox.take(batch, this.#onSent)
    this.#batch = undefined
  }

  protected override onCredit(): void {
    if (this.state !== 'retired') this.#owner.outbox.onCredit()
  }

  protected onProgress(): void {
    if (this.state === 'open' && this.isEncrypted && this.sentBytes + this.receivedBytes > MAX_SESSION_BYTES)
      return this.retire()
    if (this.state === 'retiring' && this.isDelivered) {
      this.state = 'retired'
      if (!this.#owner.hasGap && this.hasReceivedFrame) this.sayGoodbye(false)
      this.#owner.onRetired()
    }
    if (this.state === 'retired' && this.requests.size === 0) this.close('the link was replaced')
  }

  protected onClosed(reason: string): void {
    for (const request of this.requests.values()) request.fail('broken', reason)
    if (this.state === 'retired') return
    if (this.window.confirmed < this.#messagesThrough) this.#owner.hasGap = true
    this.#owner.onClosed(reason)
  }

  readonly #onSent = (item: Outgoing): void => {
    if (item instanceof Request) {
      item.carrier = this
      if (!item.isLarge) item.dropFrame()
      this.requests.set(item.id, item)
      return
    }
    this.#messagesThrough = this.window.sent + (this.#batch?.cost ?? 0)
    this.#owner.owesGoodbye = true
  }

  #onHello(topics: number): void {
    this.#topicsAtHello = Math.min(topics, MAX_TOPICS)
    if (this.state !== 'connecting' || this.#isWatching) return
    if (topics <= MAX_EAGER_TOPICS) this.watchTopics()
    this.#open()
  }

  #onTopics(): void {
    if (this.hasTopics || this.state === 'retiring') return
    this.hasTopics = true
    this.#owner.onTopics(this.#topics)
    if (this.state === 'connecting') this.#open()
  }

  #open(): void {
    this.state = 'open'
    this.flushSoon()
    this.#owner.onOpen(this)
  }

  #onFailure(id: number, reason: string, payload: Uint8Array): void {
    const request = this.requests.get(id)
    if (reason === 'no-subscriber' || reason === 'full') request?.failRemotely(reason, false)
    else if (reason === 'dropped') request?.failRemotely('full', true)
    else request?.failRemotely('threw', true, readError(payload))
  }
}

/** The peer's text ends up in logs, so it is cut and escaped here. */
function readError(payload: Uint8Array): RemoteError {
  const clean = (text: string): string => printable(text.slice(0, MAX_ERROR_LENGTH))
  try {
    const { message, code } = JSON.parse(Buffer.from(payload.subarray(0, MAX_ERROR_BYTES)).toString())
    const error = new Error(clean(String(message)))
    if (typeof code === 'string') return Object.assign(error, { code: clean(code) })
    return typeof code === 'number' ? Object.assign(error, { code }) : error
  } catch {
    return new Error('the error cannot be read')
  }
}
