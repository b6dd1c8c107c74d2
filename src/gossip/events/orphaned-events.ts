/**
 * Only its sender repeats a direct event. So when a sender is suspected or gone, the members that
 * have its last event gossip it, in case it has not reached all others.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import { toLatin } from '../../util/bytes.ts'
import { NEVER } from '../../util/time.ts'
import type { GossipContext } from '../context.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'
import type { EventOrder } from './event-order.ts'
import { MAX_REPEAT_AGE_MS } from './event-receipts.ts'
import type { KeptEvents } from './kept-events.ts'
import type { SenderSequence } from './sender-sequence.ts'

export class OrphanedEvents implements TimedComponent {
  readonly #context: GossipContext
  readonly #order: EventOrder
  readonly #kept: KeptEvents
  /** The senders that were alive at the start of this turn and have changed, by row. */
  readonly #changed = new Map<number, SenderSequence>()

  constructor(context: GossipContext, order: EventOrder, kept: KeptEvents) {
    this.#context = context
    this.#order = order
    this.#kept = kept
    context.members.observe((row) => this.#onChange(row))
  }

  get wakeAt(): number {
    return this.#changed.size === 0 ? NEVER : this.#context.clock.now
  }

  wake(): void {
    const { broadcasts, members, clock } = this.#context
    for (const [row, sequence] of this.#changed) {
      if (members.state[row] === NODE_STATE.alive) continue
      const last = this.#kept.others.newestBy(sequence, clock.now)
      if (last?.seq === sequence.unforwarded) broadcasts.add('events', last.event.bytes)
      sequence.unforwarded = 0
    }
    this.#changed.clear()
  }

  /** The row still has its old state. */
  #onChange(row: number): void {
    const { members, clock } = this.#context
    if (members.state[row] !== NODE_STATE.alive || !this.#order.hasOthers) return
    const sequence = this.#order.latest.get(toLatin(members.name(row)))
    if (sequence === undefined || sequence.unforwarded === 0) return
    if (clock.now < sequence.history.lastAt + MAX_REPEAT_AGE_MS) this.#changed.set(row, sequence)
  }
}
