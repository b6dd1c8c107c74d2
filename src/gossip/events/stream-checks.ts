/**
 * Corrects a sequence number that a faulty peer has made up. Any member can report how far a stream
 * has got, but only its sender is certain. A member in doubt polls the sender for its history. A
 * number that was known before the poll left, and that the history does not reach, is wrong.
 *
 * Doubt alone changes nothing, so a late or reordered message costs only a poll.
 */
import type { AgedMark } from '../../wire/messages/event-repair.ts'
import type { GossipContext } from '../context.ts'
import type { EventOrder } from './event-order.ts'
import type { SenderStream } from './sender-stream.ts'

/** The time between two checks of a stream. */
const CHECK_INTERVAL_MS = 250
/** Checks of a stream whose response is still accepted. Beyond this, the oldest is evicted. */
const MAX_CHECKS = 8

/** What this member believed when it sent a poll. */
interface Check {
  readonly poll: number
  readonly sentAt: number
  readonly newest: number
  readonly next: number
}

export class StreamChecks {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #checks = new WeakMap<SenderStream, Check[]>()

  constructor(context: GossipContext, order: EventOrder) {
    this.#context = context
    this.#order = order
  }

  /** Records a check with this poll ID. Returns false if the last one is too recent. */
  begin(stream: SenderStream, poll: number): boolean {
    const { now } = this.#context.clock
    const checks = this.#checks.get(stream) ?? []
    if (checks.some(({ sentAt }) => now < sentAt + CHECK_INTERVAL_MS)) return false
    const check = { poll, sentAt: now, newest: stream.newest, next: stream.next }
    this.#checks.set(stream, [...checks, check].slice(-MAX_CHECKS))
    return true
  }

  /** The sender has responded to a poll with its history. */
  onHistory(stream: SenderStream, poll: number, marks: readonly AgedMark[]): void {
    const check = this.#checks.get(stream)?.find((one) => one.poll === poll)
    const last = marks.at(-1)?.seq
    if (check === undefined || last === undefined || last >= check.newest) return
    const hasPassed = check.next > last + 1
    // An event that has overtaken the response is genuine, and must not be discarded.
    if (stream.heldAt >= check.sentAt && [...stream.held.keys()].some((seq) => seq > last)) return
    this.#checks.delete(stream)
    this.#context.counters.add('drop.event-number')
    this.#order.retract(stream, hasPassed ? last : Math.max(last, stream.next - 1))
  }
}
