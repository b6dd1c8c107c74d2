/**
 * Refutes suspicions of this node, like `memberlist.refute`, by broadcasting a higher incarnation.
 *
 * Nothing is refuted while a stalled main thread mutes this node, or while its address changes. The
 * highest incarnation that was suspected in the meantime is refuted afterwards.
 */
import type { GossipContext } from '../context.ts'
import { FORBIDDEN_INCARNATION, refutingIncarnation } from '../table/protocol-rules.ts'
import type { Announcer } from './announcer.ts'
import type { MemberStatuses } from './member-status.ts'

const NONE = -1

export class Refutation {
  readonly #context: GossipContext
  readonly #announcer: Announcer
  readonly #statuses: MemberStatuses
  #isHeld = false
  /** The highest incarnation that was suspected and not refuted. */
  #unanswered = NONE

  constructor(context: GossipContext, announcer: Announcer, statuses: MemberStatuses) {
    this.#context = context
    this.#announcer = announcer
    this.#statuses = statuses
  }

  get isSuspended(): boolean {
    return this.#context.self.isMuted || this.#isHeld
  }

  /** Ends the muting, and refutes what was suspected in the meantime. */
  unmute(): void {
    const suspected = this.#unanswered
    this.#context.self.isMuted = false
    this.#unanswered = NONE
    if (suspected !== NONE) this.refute(suspected)
  }

  /**
   * This node moves to another address. Suspicions are about the old one, and a refutation would
   * keep this node there.
   */
  hold(): void {
    this.#isHeld = true
  }

  /**
   * Ends `hold`. Returns the highest incarnation that was suspected meanwhile, or -1: the next
   * alive message must be above it.
   */
  release(): number {
    const suspected = this.#unanswered
    this.#isHeld = false
    if (!this.#context.self.isMuted) this.#unanswered = NONE
    return suspected
  }

  refute(suspected: number): void {
    if (this.isSuspended) {
      this.#unanswered = Math.max(this.#unanswered, suspected)
      return
    }
    const { members, counters, outbox, self } = this.#context
    const incarnation = refutingIncarnation(members.incarnation.get(self.row), suspected)
    if (incarnation >= FORBIDDEN_INCARNATION) {
      counters.add('drop.incarnation')
      return
    }
    members.setIncarnation(self.row, incarnation)
    counters.add('folkmoot.refuted')
    outbox.toDetector({ type: 'refuted' })
    this.#announcer.broadcastAlive(self.row)
    this.#statuses.onChange(self.row)
  }
}
