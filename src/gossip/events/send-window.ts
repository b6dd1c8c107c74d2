/**
 * Flow control: a sender stays at most a window of events ahead of its receivers. Otherwise a flood
 * piles up in the queues of a member that is short of CPU, and pings and suspicions wait behind it.
 *
 * At regular sequence numbers the sender polls some members. A poll passes through the same
 * queues as the events, so its response shows that the member has worked through those before it.
 * A member counts from its first response until it has kept the sender waiting without one, so
 * unreachable members do not stop the sender. Receivers of direct events count from their first
 * poll, because nothing else slows the sender then.
 */
import { isEqual } from '../../util/bytes.ts'
import { writeRepairRequest } from '../../wire/messages/event-repair.ts'
import type { GossipContext } from '../context.ts'
import type { DirectEvents } from './direct-events.ts'
import type { RepairRoutes } from './repair-routes.ts'
import type { SenderSequence } from './sender-sequence.ts'

const WINDOW_EVENTS = 512
const POLL_EVERY_EVENTS = WINDOW_EVENTS / 4
/** Members that are polled. In a larger cluster they are a sample. */
const MAX_RECEIVERS = 16
/** While the window is full, polls are repeated at this interval. */
const RETRY_MS = 100
/** How long a member without a response holds the sender back. */
const TIMEOUT_MS = 2_000

interface Receiver {
  readonly name: Uint8Array
  /** The sequence number of the last poll that it responded to; undefined if it does not count. */
  confirmed: number | undefined
  /** When the first poll since its last response was sent. */
  polledAt: number | undefined
}

export class SendWindow {
  readonly #context: GossipContext
  readonly #routes: RepairRoutes
  readonly #direct: DirectEvents
  /** A poll's ID combines a sequence number and an index into this list. */
  readonly #receivers: Receiver[] = []
  #retryAt = 0

  constructor(context: GossipContext, routes: RepairRoutes, direct: DirectEvents) {
    this.#context = context
    this.#routes = routes
    this.#direct = direct
  }

  /** Whether the next event of this sequence must wait. */
  isFull({ newest }: SenderSequence): boolean {
    const { now } = this.#context.clock
    return this.#receivers.some(
      ({ confirmed = newest, polledAt = now }) =>
        newest - confirmed >= WINDOW_EVENTS && now < polledAt + TIMEOUT_MS,
    )
  }

  /** An event of this process was accepted. */
  onSent(own: SenderSequence): void {
    if (own.newest % POLL_EVERY_EVENTS === 0) this.#poll(own)
  }

  /** Calls are waiting. The last polls may have been lost. */
  onWaiting(own: SenderSequence): void {
    if (this.#context.clock.now >= this.#retryAt && this.isFull(own)) this.#poll(own)
  }

  onResponse(poll: number, { newest }: SenderSequence): void {
    const receiver = this.#receivers.at(poll % MAX_RECEIVERS)
    if (poll === 0 || receiver === undefined) return
    const seq = Math.floor(poll / MAX_RECEIVERS)
    if (seq > newest) return this.#context.counters.add('drop.event-number')
    receiver.confirmed = Math.max(receiver.confirmed ?? 0, seq)
    receiver.polledAt = undefined
  }

  #poll({ source, processNumber, newest }: SenderSequence): void {
    const { now } = this.#context.clock
    this.#retryAt = now + RETRY_MS
    this.#addReceivers(newest)
    for (const [index, receiver] of this.#receivers.entries()) {
      if (!this.#routes.isRunning(receiver.name)) {
        receiver.confirmed = undefined
        continue
      }
      receiver.polledAt ??= now
      const poll = newest * MAX_RECEIVERS + index
      const request = { from: source, source, processNumber, ranges: [newest, newest], poll }
      this.#routes.send(receiver.name, writeRepairRequest({ ...request, since: 0, isRelayed: false }), false)
    }
  }

  /** Fills free slots, and those of members that are gone. */
  #addReceivers(newest: number): void {
    const receivers = this.#receivers
    const direct = this.#direct.receivers
    for (const row of direct) this.#routes.addPeer(this.#context.members.name(row))
    for (const name of this.#routes.runningPeers()) {
      if (receivers.some((receiver) => isEqual(receiver.name, name))) continue
      const gone = receivers.findIndex((receiver) => !this.#routes.isRunning(receiver.name))
      const index = gone >= 0 ? gone : receivers.length
      if (index === MAX_RECEIVERS) return
      receivers[index] = { name, confirmed: direct.length > 0 ? newest : undefined, polledAt: undefined }
    }
  }
}
