/**
 * Sends the application's events, with backpressure. A call resolves when its event is accepted:
 * given a sequence number, delivered locally, queued for sending and kept for repair. Calls wait in
 * order while gossip or a receiver is behind.
 *
 * Each process bounds its own pending calls: see `cluster/events/event-calls.ts`.
 */

import { EventTooLarge } from '../../errors/errors.ts'
import type { TimedComponent } from '../../mail/actor.ts'
import type { GossipCommand } from '../../mail/commands.ts'
import { Fifo } from '../../util/fifo.ts'
import { MESSAGE } from '../../wire/message-types.ts'
import { type Origin, writeUserEvent } from '../../wire/messages/user-events.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import type { GossipContext } from '../context.ts'
import type { DirectEvents } from './direct-events.ts'
import type { EventOrder } from './event-order.ts'
import { MAX_OWN_EVENTS } from './kept-events.ts'
import type { SendWindow } from './send-window.ts'

/**
 * The largest event that any configuration allows (Serf's `UserEventSizeLimit`). Serf checks only
 * the events that it sends. A larger one can arrive on a sequence, and would stay in every member's
 * buffer and make their states too large.
 */
export const MAX_EVENT_BYTES = 9216
/** Calls wait while more packets of events than this have never been sent. */
const MAX_UNSENT_PACKETS = 4
/** One call is accepted after this time regardless, so that no member can block this one. */
const MAX_STARVATION_MS = 100
/** Calls wait while a receiver requests an event that is this far behind the newest one. */
const MAX_RECEIVER_LAG = MAX_OWN_EVENTS / 4
/** How long one such request holds calls back. */
const LAG_PAUSE_MS = 500
/** How often waiting calls and flushes are checked. */
const POLL_MS = 10
/** In the second half of a flush no calls are accepted, since they might not be sent. */
const FLUSH_TIMEOUT_MS = 1_000
/**
 * A flush continues this long after the last send or request, so that receivers can request a gap.
 */
const LINGER_MS = 120
/** A flush ignores queued events this long after the last local one: they are from other senders. */
const QUEUED_FOR_MS = 10_000
/** Encoding adds less than this to the name and the payload. */
const MAX_ENCODING_BYTES = 64

type EventCommand = GossipCommand & { type: 'user-event' }

interface PendingEvent {
  readonly id: number
  readonly name: Uint8Array
  readonly payload: Uint8Array | null
  readonly coalesce: boolean
}

export class EventSender implements TimedComponent {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #window: SendWindow
  readonly #direct: DirectEvents
  readonly #apply: (message: Uint8Array) => void
  readonly #isJoining: () => boolean
  readonly #sizeLimit: number
  readonly #writer = new Writer()
  readonly #calls = new Fifo<PendingEvent>()
  readonly #flushes = new Fifo<{ id: number; until: number }>()
  #acceptedAt = Number.NEGATIVE_INFINITY
  #pausedUntil = Number.NEGATIVE_INFINITY
  /** When a local event was last accepted, requested, or seen waiting for its first sends. */
  #busyAt = Number.NEGATIVE_INFINITY
  #polledAt = 0
  /** Events in a row usually have the same name. */
  #lastName = { text: '', bytes: new Uint8Array(0) }

  constructor(
    context: GossipContext,
    order: EventOrder,
    window: SendWindow,
    direct: DirectEvents,
    isJoining: () => boolean,
    apply: (message: Uint8Array) => void,
  ) {
    this.#context = context
    this.#order = order
    this.#window = window
    this.#direct = direct
    this.#apply = apply
    this.#isJoining = isJoining
    this.#sizeLimit = Math.min(context.settings.userEventSizeLimit, MAX_EVENT_BYTES)
  }

  /** Calls that wait for room. */
  get waiting(): number {
    return this.#calls.length
  }

  get wakeAt(): number {
    if (this.#calls.length > 0 && this.#hasRoom) return this.#context.clock.now
    if (this.#calls.length + this.#flushes.length === 0) return Number.POSITIVE_INFINITY
    return Math.min(this.#polledAt + POLL_MS, this.#flushes.first?.until ?? Number.POSITIVE_INFINITY)
  }

  wake(): void {
    this.#polledAt = this.#context.clock.now
    for (let call = this.#calls.first; call !== undefined && this.#hasRoom; call = this.#calls.first) {
      this.#calls.shift()
      this.#accept(call)
    }
    if (this.#calls.length > 0) this.#window.onWaiting(this.#order.own)
    if (this.#flushes.length > 0) this.#endFlushes()
  }

  /** Sends an event when there is room. The reply has its Lamport time. */
  send(id: number, { name, payload, coalesce }: EventCommand): void {
    if (name !== this.#lastName.text) this.#lastName = { text: name, bytes: new TextEncoder().encode(name) }
    const call = { id, name: this.#lastName.bytes, payload, coalesce }
    const error = this.#sizeError(call)
    if (error !== undefined) return this.#context.outbox.replyError(id, error)
    this.#calls.push(call)
    this.wake()
  }

  /** Replies when the accepted events were sent, or after a second. */
  flush(id: number): void {
    this.#flushes.push({ id, until: this.#context.clock.now + FLUSH_TIMEOUT_MS })
    this.wake()
  }

  /** Another member lacks local events from this sequence number on. */
  onRequest(seq: number): void {
    const { now } = this.#context.clock
    this.#busyAt = now
    const lag = this.#order.own.next - seq
    if (lag > MAX_RECEIVER_LAG) this.#pausedUntil = now + LAG_PAUSE_MS
  }

  get #isAlone(): boolean {
    return this.#context.members.aliveCount <= 1
  }

  get #hasRoom(): boolean {
    const { broadcasts, clock, outbox } = this.#context
    const flushEndsAt = this.#flushes.first?.until ?? Number.POSITIVE_INFINITY
    if (!outbox.hasRoom || clock.now > flushEndsAt - FLUSH_TIMEOUT_MS / 2) return false
    if (this.#isAlone || clock.now >= this.#acceptedAt + MAX_STARVATION_MS) return true
    if (clock.now < this.#pausedUntil || this.#window.isFull(this.#order.own)) return false
    const unsentBytes = this.#direct.unsentBytes + broadcasts.events.bytesSentLess(1, 'in turn')
    return unsentBytes < MAX_UNSENT_PACKETS * broadcasts.room
  }

  #endFlushes(): void {
    const { broadcasts, clock, outbox } = this.#context
    const canSend = !this.#isAlone || this.#isJoining()
    const mayBeOwn = clock.now < this.#acceptedAt + QUEUED_FOR_MS
    const hasUnsent = this.#calls.length > 0 || this.#direct.isSending
    if (hasUnsent || (mayBeOwn && broadcasts.hasFreshEvents)) this.#busyAt = clock.now
    else this.#direct.repeatLast()
    const isDone = !canSend || clock.now >= this.#busyAt + LINGER_MS
    for (let flush = this.#flushes.first; flush !== undefined; flush = this.#flushes.first) {
      if (!isDone && clock.now < flush.until) return
      this.#flushes.shift()
      outbox.reply<'flush-events'>(flush.id, null, 0)
    }
  }

  #accept(call: PendingEvent): void {
    const { lamport, broadcasts, outbox, clock } = this.#context
    // The Lamport time may have grown by a byte while the call waited.
    const error = this.#sizeError(call)
    if (error !== undefined) return outbox.replyError(call.id, error)
    const lamportTime = lamport.events.time
    const { source, processNumber, next } = this.#order.own
    const sequenced = this.#write(call, { source, processNumber, seq: next })
    // If the sequence number would make the event too large, it is sent without one, as Serf agents do.
    const fits = broadcasts.fits(sequenced.length) && sequenced.length <= MAX_EVENT_BYTES
    const message = fits ? sequenced : this.#write(call)
    lamport.events.increment()
    if (!fits) broadcasts.noteOwnBroadcast()
    const copy = fits && this.#context.settings.share !== undefined ? message.slice() : undefined
    this.#apply(message)
    if (fits) this.#window.onSent(this.#order.own)
    this.#acceptedAt = this.#busyAt = clock.now
    outbox.reply<'user-event'>(
      call.id,
      copy === undefined ? { lamportTime } : { lamportTime, message: copy },
      0,
    )
  }

  #sizeError(call: PendingEvent): EventTooLarge | undefined {
    const { broadcasts } = this.#context
    const limit = this.#sizeLimit
    const raw = call.name.length + (call.payload?.length ?? 0)
    if (raw > limit) return new EventTooLarge(raw, limit, 'before encoding')
    if (raw + MAX_ENCODING_BYTES <= limit && broadcasts.fits(raw + MAX_ENCODING_BYTES)) return undefined
    const { length } = this.#write(call)
    // The limit is for Serf's message, without memberlist's type byte.
    if (length - 1 > limit) return new EventTooLarge(length - 1, limit, 'after encoding')
    return broadcasts.fits(length) ? undefined : new EventTooLarge(length, broadcasts.longest, 'in a packet')
  }

  #write({ name, payload, coalesce }: PendingEvent, origin?: Origin): Uint8Array {
    const lamportTime = this.#context.lamport.events.time
    this.#writer.reset().byte(MESSAGE.user)
    writeUserEvent(this.#writer, { lamportTime, name, payload, coalesce }, origin)
    return this.#writer.view()
  }
}
