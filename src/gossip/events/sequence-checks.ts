/**
 * Corrects a sequence number that a faulty peer has made up. Any member can report how far a sequence
 * has got, but only its sender is certain. A member in doubt polls the sender for its history. A
 * number that was known before the poll left, and that the history does not reach, is wrong.
 *
 * Doubt alone changes nothing, so a late or reordered message costs only a poll.
 */
import type { AgedMark } from '../../wire/messages/event-repair.ts'
import type { GossipContext } from '../context.ts'
import type { EventOrder } from './event-order.ts'
import type { SenderSequence } from './sender-sequence.ts'

/** The time between two checks of a sequence. */
const CHECK_INTERVAL_MS = 250
/** Checks of a sequence whose response is still accepted. Beyond this, the oldest is evicted. */
const MAX_CHECKS = 8

/** What this member believed when it sent a poll. */
interface Check {
  readonly poll: number
  readonly sentAt: number
  readonly newest: number
  readonly next: number
}

export class SequenceChecks {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #checks = new WeakMap<SenderSequence, Check[]>()

  constructor(context: GossipContext, order: EventOrder) {
    this.#context = context
    this.#order = order
  }

  /** Records a check with this poll ID. Returns false if the last one is too recent. */
  begin(sequence: SenderSequence, poll: number): boolean {
    const { now } = this.#context.clock
    const checks = this.#checks.get(sequence) ?? []
    if (checks.some(({ sentAt }) => now < sentAt + CHECK_INTERVAL_MS)) return false
    const check = { poll, sentAt: now, newest: sequence.newest, next: sequence.next }
    this.#checks.set(sequence, [...checks, check].slice(-MAX_CHECKS))
    return true
  }

  /** The sender has responded to a poll with its history. */
  onHistory(sequence: SenderSequence, poll: number, marks: readonly AgedMark[]): void {
    const check = this.#checks.get(sequence)?.find((one) => one.poll === poll)
    const last = marks.at(-1)?.seq
    if (check === undefined || last === undefined || last >= check.newest) return
    const hasPassed = check.next > last + 1
    // A higher event that has arrived since the poll may be genuine and have overtaken the
    // response. Do not discard it.
    if (sequence.heldAt >= check.sentAt && [...sequence.held.keys()].some((seq) => seq > last)) return
    this.#checks.delete(sequence)
    this.#context.counters.add('drop.event-number')
    this.#order.retract(sequence, hasPassed ? last : Math.max(last, sequence.next - 1))
  }
}
