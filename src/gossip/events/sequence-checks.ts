/**
 * Corrects a sequence number that a faulty peer has made up. Any member can report how far a sequence
 * has got, but only its sender is certain. A member in doubt polls the sender for its history. A
 * number that was known before the poll left, and that the history does not reach, is wrong.
 *
 * Doubt alone changes nothing, so a late or reordered message costs only a poll.
 */
import type { AgedMilestone } from '../../wire/messages/event-repair.ts'
import type { GossipContext } from '../context.ts'
import type { EventOrder } from './event-order.ts'
import type { SenderSequence } from './sender-sequence.ts'

/** The time between two audits of a sequence. */
const AUDIT_INTERVAL_MS = 250
/** Audits of a sequence whose response is still accepted. Beyond this, the oldest is evicted. */
const MAX_AUDITS = 8

/** What this member believed when it sent a poll. */
interface Audit {
  readonly poll: number
  readonly sentAt: number
  readonly newest: number
  readonly next: number
}

export class SequenceAudits {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #audits = new WeakMap<SenderSequence, Audit[]>()

  constructor(context: GossipContext, order: EventOrder) {
    this.#context = context
    this.#order = order
  }

  /** Records an audit with this poll ID. Returns false if the last one is too recent. */
  begin(sequence: SenderSequence, poll: number): boolean {
    const { now } = this.#context.clock
    const audits = this.#audits.get(sequence) ?? []
    if (audits.some(({ sentAt }) => now < sentAt + AUDIT_INTERVAL_MS)) return false
    const audit = { poll, sentAt: now, newest: sequence.newest, next: sequence.next }
    this.#audits.set(sequence, [...audits, audit].slice(-MAX_AUDITS))
    return true
  }

  /** The sender has responded to a poll with its history. */
  onHistory(sequence: SenderSequence, poll: number, milestones: readonly AgedMilestone[]): void {
    const audit = this.#audits.get(sequence)?.find((one) => one.poll === poll)
    const last = milestones.at(-1)?.seq
    if (audit === undefined || last === undefined || last >= audit.newest) return
    const hasPassed = audit.next > last + 1
    // A higher event that has arrived since the poll may be genuine and have overtaken the
    // response. Do not discard it.
    if (sequence.heldAt >= audit.sentAt && [...sequence.held.keys()].some((seq) => seq > last)) return
    this.#audits.delete(sequence)
    this.#context.counters.add('drop.event-number')
    this.#order.retract(sequence, hasPassed ? last : Math.max(last, sequence.next - 1))
  }
}
