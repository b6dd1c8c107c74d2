/**
 * Checks a member before this node believes another one that it is dead. A member that is cut off
 * declares healthy ones dead, and memberlist spreads that to all as soon as one packet gets out.
 *
 *     dead message --> check (detector) --> alive --------------------------> a suspicion, which it refutes
 *                                       '-> no ack within `probeTimeout` ---> dead
 *
 * Nearly all true reports need no check, and do not wait: the member has left, or two members saw
 * its process exit, or it has not answered the final check of this node either.
 */
import type { TimedPart } from '../../actors/actor.ts'
import { STATUS } from '../../actors/event-records.ts'
import type { CheckResult } from '../../actors/mail.ts'
import { Claim, readSuspect } from '../../wire/messages/claim.ts'
import type { GossipContext } from '../context.ts'
import type { Membership } from '../membership/membership.ts'
import type { NameConflicts } from '../membership/name-conflicts.ts'
import { deadOverrules } from '../table/protocol-rules.ts'

/** Reports that wait for their checks. Further ones are believed at once. */
const MAX_REPORTS = 1_024

interface Report {
  claim: Claim
  readonly endsAt: number
}

export class ReportedDeaths implements TimedPart {
  readonly #context: GossipContext
  readonly #membership: Membership
  readonly #conflicts: NameConflicts
  /** By row. All wait equally long, so the first one ends first. */
  readonly #reports = new Map<number, Report>()

  constructor(context: GossipContext, membership: Membership, conflicts: NameConflicts) {
    this.#context = context
    this.#membership = membership
    this.#conflicts = conflicts
  }

  get wakeAt(): number {
    for (const { endsAt } of this.#reports.values()) return endsAt
    return Number.POSITIVE_INFINITY
  }

  /** A dead message has come. The claim was read from `body`. */
  receive(claim: Claim, body: Uint8Array): void {
    const { members, outbox, clock, settings, broadcasts } = this.#context
    const row = members.find(claim.bytes, claim.nodeStart, claim.nodeEnd)
    if (!this.#isDoubtful(row, claim) || !broadcasts.fits(body.length))
      return this.#membership.applyDead(claim)
    const known = this.#reports.get(row)
    if (known !== undefined) {
      if (claim.incarnation > known.claim.incarnation) known.claim = copyOf(body)
      return
    }
    if (this.#reports.size >= MAX_REPORTS) return this.#membership.applyDead(claim)
    this.#reports.set(row, { claim: copyOf(body), endsAt: clock.now + settings.probeTimeout })
    outbox.toDetector({ type: 'check', row, instance: members.instance.get(row) })
  }

  /** The detector has checked a member. */
  onChecked(row: number, result: CheckResult): void {
    const report = this.#reports.get(row)
    if (report === undefined) return
    this.#reports.delete(row)
    if (result !== 'alive') return this.#membership.applyDead(report.claim)
    this.#context.counters.add('deaths.disproved')
    this.#membership.applySuspect(report.claim)
  }

  /**
   * A leave intent has come for the member of this name. Its report counts first, since Serf tells
   * a failure that is made a leave from a member that leaves.
   */
  onLeaveIntent(bytes: Uint8Array, nameStart: number, nameEnd: number): void {
    this.onChecked(this.#context.members.find(bytes, nameStart, nameEnd), 'silent')
  }

  wake(): void {
    for (const [row, { endsAt }] of this.#reports) {
      if (endsAt > this.#context.clock.now) break
      this.onChecked(row, 'silent')
    }
  }

  #isDoubtful(row: number, claim: Claim): boolean {
    const { bytes, fromStart, fromEnd, incarnation, witnessStart, witnessEnd } = claim
    const { members, self } = this.#context
    // An unknown name has row -1, which has no state.
    if (row === self.row || !deadOverrules(incarnation, members.state[row], members.incarnation.get(row)))
      return false
    if (members.status[row] === STATUS.leaving || members.hasName(row, bytes, fromStart, fromEnd))
      return false
    // The process that has exited may have been another one of this name.
    if (witnessEnd > witnessStart) return this.#conflicts.isContested(row)
    return !this.#membership.suspicions.isUnanswered(row)
  }
}

/** A claim that does not keep the whole batch of its message in memory. */
function copyOf(body: Uint8Array): Claim {
  const claim = new Claim()
  readSuspect(claim, body.slice(), 0, body.length)
  return claim
}
