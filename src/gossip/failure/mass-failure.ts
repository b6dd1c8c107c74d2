/**
 * Detects that many processes exit together, as those of a host or a rack do. Regular probes would
 * find one a second, so evidence against a second member triggers a round of checks of all members.
 */
import { backoffDelay } from '../../util/backoff.ts'
import type { GossipContext } from '../context.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'

/** Exits within this time belong together. */
export const MASS_FAILURE_WINDOW_MS = 5_000
/** This many members that fail their checks at the same time are a mass failure. */
const MIN_FAILING_MEMBERS = 3
/** Rounds back off while they find no failure, since a lossy network produces evidence all the time. */
const MIN_ROUND_PAUSE_MS = 1_000
const MAX_ROUND_PAUSE_MS = 60_000
/** Members that a round checks. */
const MAX_ROUND_MEMBERS = 64

export class MassFailure {
  readonly #context: GossipContext
  readonly #check: (row: number) => void
  #lastEvidence = { row: -1, at: Number.NEGATIVE_INFINITY }
  #detectedAt = Number.NEGATIVE_INFINITY
  #nextRoundAt = Number.NEGATIVE_INFINITY
  #roundsWithoutFailure = 0

  constructor(context: GossipContext, check: (row: number) => void) {
    this.#context = context
    this.#check = check
  }

  /** It lasts for a while after most are declared dead, since the last ones belong to it too. */
  get isOngoing(): boolean {
    return this.#context.clock.now - this.#detectedAt <= MASS_FAILURE_WINDOW_MS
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
}
