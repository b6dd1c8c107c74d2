/**
 * Detects that many members fail together, as those of a host or a rack do. Regular probes would
 * find one failure per second at best, so all members are pinged at once.
 *
 *     trigger                                   response            outcome
 *     evidence that two members have exited     a round of checks   `verdict.ts` decides
 *     a probe fails, and relays are silent too  a roll call         silent members fail, on this node only
 */

import type { TimedComponent } from '../../mail/actor.ts'
import { backoffDelay } from '../../util/backoff.ts'
import { STOPPED_INTERVALS } from '../../util/stress.ts'
import { NEVER } from '../../util/time.ts'
import type { GossipContext } from '../context.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'
import type { LocalVerdicts } from './local-verdicts.ts'
import { RollCall, STEPS_PER_INTERVAL } from './roll-call.ts'

/** Exits within this time belong together. */
export const MASS_FAILURE_WINDOW_MS = 5_000
/** This many members that fail their checks at the same time are a mass failure. */
const MIN_FAILING_MEMBERS = 3
/** Rounds back off while they find no failure, since a lossy network produces evidence all the time. */
const MIN_ROUND_PAUSE_MS = 1_000
const MAX_ROUND_PAUSE_MS = 60_000
/** Members that a round checks. */
const MAX_ROUND_MEMBERS = 64
/** In a smaller cluster, suspicions are short, and the probes are faster than a roll call. */
const MIN_ROLL_CALL_MEMBERS = 4
/** Probe intervals between two roll calls. */
const ROLL_CALL_PAUSE_INTERVALS = 5
/**
 * Probe intervals for which this node still counts as isolated after an unanswered roll call, so
 * that pending final checks can finish.
 */
const ISOLATION_INTERVALS = 3

type Verdicts = Pick<LocalVerdicts, 'wakeAt' | 'wake' | 'declare' | 'onAck'>

export class MassFailure implements TimedComponent {
  readonly #context: GossipContext
  readonly #check: (row: number) => void
  readonly #verdicts: Verdicts
  /** Called with a responder when a roll call shows that the silence is over. */
  readonly #onContact: (row: number) => void
  #lastEvidence = { row: -1, at: Number.NEGATIVE_INFINITY }
  #detectedAt = Number.NEGATIVE_INFINITY
  #nextRoundAt = Number.NEGATIVE_INFINITY
  #roundsWithoutFailure = 0
  #rollCall: RollCall | undefined
  #stepAt = NEVER
  #nextRollCallAt = Number.NEGATIVE_INFINITY
  #isolatedUntil = Number.NEGATIVE_INFINITY

  constructor(
    context: GossipContext,
    check: (row: number) => void,
    verdicts: Verdicts,
    onContact: (row: number) => void,
  ) {
    this.#context = context
    this.#check = check
    this.#verdicts = verdicts
    this.#onContact = onContact
  }

  get wakeAt(): number {
    return Math.min(this.#stepAt, this.#verdicts.wakeAt)
  }

  wake(): void {
    if (this.#rollCall !== undefined && this.#context.clock.now >= this.#stepAt) this.#step(this.#rollCall)
    this.#verdicts.wake()
  }

  /** No member responds to the roll call, so the verdicts of this node must not spread. */
  get isIsolated(): boolean {
    return this.#context.clock.now < this.#isolatedUntil
  }

  /** Whether a mass failure was detected recently. The window also covers its last few members. */
  get isOngoing(): boolean {
    return this.#context.clock.now - this.#detectedAt <= MASS_FAILURE_WINDOW_MS
  }

  /**
   * Whether any member may have exited together with those that just did. A refused connection then
   * counts as evidence even from a port that was never tested, as is common in a new cluster. Large
   * clusters are excluded: most of their ports stay untested, and their members would check each
   * other for too long.
   */
  get isExitLikely(): boolean {
    const { clock, members } = this.#context
    return (
      clock.now - this.#lastEvidence.at <= MASS_FAILURE_WINDOW_MS && members.aliveCount <= MAX_ROUND_MEMBERS
    )
  }

  /** This many members have failed their last checks. */
  onFailing(count: number): void {
    if (count >= MIN_FAILING_MEMBERS) this.#detectedAt = this.#context.clock.now
  }

  /** A member has failed its first check, so the evidence was right. */
  onNewFailure(): void {
    this.#roundsWithoutFailure = 0
    this.#nextRoundAt = Math.min(this.#nextRoundAt, this.#context.clock.now + MIN_ROUND_PAUSE_MS)
  }

  /** There is evidence that the process of this member has exited. */
  onEvidence(row: number): void {
    const { clock, members, random, self } = this.#context
    const before = this.#lastEvidence
    const isTogether = before.row !== row && clock.now - before.at <= MASS_FAILURE_WINDOW_MS
    this.#lastEvidence = { row, at: clock.now }
    if (!isTogether || clock.now < this.#nextRoundAt) return
    this.#nextRoundAt =
      clock.now + backoffDelay(this.#roundsWithoutFailure++, MIN_ROUND_PAUSE_MS, MAX_ROUND_PAUSE_MS)
    const { size } = members.list
    const first = random.below(size)
    for (let i = 0; i < Math.min(size, MAX_ROUND_MEMBERS); i++) {
      const other = members.list.at((first + i) % size)
      if (other !== self.row && members.state[other] === NODE_STATE.alive) this.#check(other)
    }
  }

  /** A probe has failed, and not all of its relays have responded. */
  onSilence(): void {
    const { clock, members } = this.#context
    const isDue = this.#rollCall === undefined && clock.now >= this.#nextRollCallAt
    if (!isDue || members.aliveCount < MIN_ROLL_CALL_MEMBERS) return
    this.#rollCall = new RollCall(this.#context)
    this.#stepAt = clock.now
  }

  /** A member has responded to a ping of the roll call. */
  onMemberAcked(row: number, instance: number, isDirect: boolean): void {
    if (!this.#context.members.isCurrent(row, instance)) return
    this.#verdicts.onAck(row)
    this.#rollCall?.onAck(row, isDirect)
    if (!this.#rollCall?.isRefuted) return
    this.#endRollCall()
    this.#onContact(row)
  }

  #step(rollCall: RollCall): void {
    const { clock, settings, self } = this.#context
    const wasStopped = clock.now - this.#stepAt > STOPPED_INTERVALS * settings.probeInterval
    // Set this even if the process was suspended: its suspicions still date from its isolation.
    if (rollCall.isUnanswered) this.#isolatedUntil = clock.now + ISOLATION_INTERVALS * settings.probeInterval
    if (wasStopped || self.isMuted || self.phase === 'left') return this.#endRollCall()
    this.#stepAt = clock.now + settings.probeInterval / STEPS_PER_INTERVAL
    const silent = rollCall.step()
    if (silent === undefined) return
    for (const row of silent) this.#verdicts.declare(row)
    this.#endRollCall()
  }

  #endRollCall(): void {
    const { clock, settings } = this.#context
    this.#rollCall = undefined
    this.#stepAt = NEVER
    this.#nextRollCallAt = clock.now + ROLL_CALL_PAUSE_INTERVALS * settings.probeInterval
  }
}
