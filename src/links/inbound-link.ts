/** A link that another process has dialled. It brings messages and requests, and carries responses back. */
import { messageOf } from '../util/error-text.ts'
import { IdMap } from '../util/id-map.ts'
import type { LinkContext } from './context.ts'
import type { Call, Caller, Inbox, Origin } from './inbox.ts'
import { Link } from './link.ts'
import { type Batch, Outbox, Outgoing } from './outbox.ts'
import { encodeChecked, FRAME, type Frame } from './protocol.ts'

/** Small requests can ask for large responses. While this much waits, no request of the topic runs. */
const CONGESTION_BYTES = 4 * 2 ** 20
const MAX_ERROR_LENGTH = 1_000

export interface InboundEvents {
  onConfirmed(link: InboundLink): void
  onClosed(link: InboundLink): void
}

/** A topic that has calls of this link in its backlog. */
interface Throttle {
  calls: number
  /** The cost of the calls that have left the backlog since the last grant. */
  grant: number
  isAnnounced: boolean
}

export class InboundLink extends Link implements Caller {
  readonly origin: Origin
  readonly requests = new IdMap<Call>()
  readonly responses: Outbox
  /** The version of the subscriptions that the peer has confirmed. Undefined during the handshake. */
  confirmedVersion: number | undefined
  /** Ticks since it was accepted, during the handshake. */
  ticks = 0
  isRetiring = false
  /** The sender may have missed a subscription. If the handshake fails, the next link reports that. */
  isOverdue = false
  /** The member was listed as alive, so its failure closes this link. */
  wasAlive = false
  readonly #serial: number
  readonly #inbox: Inbox
  readonly #events: InboundEvents
  readonly #throttles = new Map<string, Throttle>()

  /** `serial` is higher for each link that is accepted. */
  constructor(context: LinkContext, inbox: Inbox, events: InboundEvents, origin: Origin, serial: number) {
    super(context)
    this.origin = origin
    this.responses = new Outbox(context.memory)
    this.#serial = serial
    this.#inbox = inbox
    this.#events = events
  }

  retire(): void {
    if (!this.isRetiring) this.send(FRAME.retire)
    this.isRetiring = true
  }

  isCongested(topic: string): boolean {
    return this.responses.bytesOf(topic) >= CONGESTION_BYTES
  }

  respond(call: Call, value: unknown): void {
    if (call.isAborted || this.isClosed) return
    const { number, topic } = call.frame
    const frame = encodeChecked('response', FRAME.response, number, '', value ?? undefined)
    if (this.responses.isFull) return this.send(FRAME.failure, number, 'dropped')
    this.responses.push(new Outgoing(frame, topic))
    this.flushSoon()
  }

  fail(call: Call, reason: string, error?: unknown): void {
    if (!call.isAborted)
      this.send(FRAME.failure, call.frame.number, reason, reason === 'threw' ? describe(error) : '')
  }

  onQueued({ frame: { topic } }: Call): void {
    const throttle = this.#throttles.get(topic)
    if (throttle !== undefined) throttle.calls += 1
    else this.#throttles.set(topic, { calls: 1, grant: 0, isAnnounced: false })
    this.flushSoon()
  }

  onDequeued({ frame, cost }: Call): void {
    const throttle = this.#throttles.get(frame.topic)
    if (throttle === undefined) return
    throttle.calls -= 1
    throttle.grant += cost
    this.flushSoon()
  }

  onSaturated(topic: string): void {
    this.send(FRAME.saturated, 0, topic)
  }

  override flush(): void {
    for (const [topic, throttle] of this.#throttles) {
      if (throttle.calls === 0) {
        this.#throttles.delete(topic)
        if (throttle.isAnnounced) this.send(FRAME.resume, 0, topic)
      } else if (throttle.grant > 0 || !throttle.isAnnounced) {
        this.send(FRAME.throttle, throttle.isAnnounced ? throttle.grant : 0, topic)
        throttle.grant = 0
        throttle.isAnnounced = true
      }
    }
    super.flush()
  }

  protected handle(frame: Frame): void {
    switch (frame.type) {
      case FRAME.message:
      case FRAME.request:
      case FRAME.gap:
        // The sender has given up this link, and has reported its last messages as lost.
        if (this.#serial < this.origin.newestLink) return this.close('the link was replaced')
        this.origin.newestLink = this.#serial
        return this.#inbox.receive(frame, this)
      case FRAME.cancel:
        this.requests.get(frame.number)?.abort('the caller has given up')
        return this.#inbox.pumpSoon()
      case FRAME.confirm:
        this.confirmedVersion = frame.number
        return this.#events.onConfirmed(this)
    }
  }

  protected fill(batch: Batch): void {
    this.responses.take(batch, ignore)
  }

  protected onProgress(): void {
    if (this.#throttles.size > 0) this.#inbox.pumpSoon()
  }

  protected onClosed(reason: string): void {
    this.responses.rewind()
    this.responses.remove(() => true)
    this.#events.onClosed(this)
    for (const call of this.requests.values()) call.abort(reason)
    this.#inbox.pumpSoon()
  }
}

function ignore(): void {}

/** The message and the code of an error. The stack stays in this process. */
function describe(error: unknown): string {
  try {
    const code = typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined
    const message = messageOf(error).slice(0, MAX_ERROR_LENGTH)
    if (typeof code === 'string') return JSON.stringify({ message, code: code.slice(0, MAX_ERROR_LENGTH) })
    return JSON.stringify(typeof code === 'number' ? { message, code } : { message })
  } catch {
    return ''
  }
}
