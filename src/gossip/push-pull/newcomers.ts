/**
 * A fast path for the first state that a new node receives from a large cluster. Most of its
 * members are entirely unknown, so each only needs a row. The others go through
 * `Membership.applyAlive`, which would give the same result for all.
 */
import { STATE } from '../../wire/message-types.ts'
import { Claim } from '../../wire/messages/claim.ts'
import type { ClaimList } from '../../wire/messages/claim-list.ts'
import type { GossipContext } from '../context.ts'
import type { Admission } from '../membership/admission.ts'
import type { MemberStatuses } from '../membership/member-status.ts'
import type { Membership } from '../membership/membership.ts'
import { unusableReason } from '../table/claim-checks.ts'

const EMPTY = new Uint8Array(0)

export class Newcomers {
  readonly #context: GossipContext
  readonly #membership: Membership
  readonly #statuses: MemberStatuses
  readonly #admission: Admission
  readonly #claim = new Claim()

  constructor(
    context: GossipContext,
    membership: Membership,
    statuses: MemberStatuses,
    admission: Admission,
  ) {
    this.#context = context
    this.#membership = membership
    this.#statuses = statuses
    this.#admission = admission
  }

  /**
   * Adds the members from index `from` up to `to`, or up to the first that needs the slow path.
   * Returns the index at which it stopped.
   */
  add(claims: ClaimList, from: number, to: number): number {
    if (!this.#canUseFastPath) return from
    const { members, settings, counters } = this.#context
    const end = Math.min(to, from + Math.max(0, settings.maxMembers - members.size))
    let index = from
    while (index < end && this.#addOne(claims, index)) index += 1
    // The claim would keep megabytes in memory until the next state.
    this.#claim.reset(EMPTY)
    if (index === from) return from
    this.#membership.noteAlive(members.rowCount - (index - from), members.rowCount)
    counters.add('memberlist.msg.alive', index - from)
    counters.add('serf.member.join', index - from)
    return index
  }

  /** Returns false for a member that needs the slow path. */
  #addOne(claims: ClaimList, index: number): boolean {
    const { members, self, outbox } = this.#context
    const claim = this.#claim
    claims.read(index, claim)
    if (claim.state !== STATE.alive || claim.incarnation === 0 || unusableReason(claim) !== '') return false
    if (this.#membership.corrections.hasKept(claim.bytes, claim.nodeStart, claim.nodeEnd)) return false
    const row = members.addAlive(claim, claim.port === 0 ? self.bindPort : claim.port)
    if (row < 0) return false
    outbox.joined(row)
    return true
  }

  /**
   * Whether the fast path applies: there is no admission check, Serf knows nothing about new
   * members, and each gets a row that was never used.
   */
  get #canUseFastPath(): boolean {
    const { members } = this.#context
    return (
      this.#admission.isOpen && this.#statuses.tracksOnlyTableMembers && members.rowCount === members.size
    )
  }
}
