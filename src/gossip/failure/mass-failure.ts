/**
 * Notices that many processes end together, as those of a host or a rack do. Regular probes would
 * find one of them a second, so all members are checked at the second sign.
 */
import type { GossipContext } from '../context.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'

/** Processes that end within so many milliseconds end together. */
export const MASS_FAILURE_WINDOW_MS = 5_000
/** So many members that fail at one time are a mass failure. */
const MIN_FAILING = 3
/**
 * Milliseconds until all may be checked again. They double each time that all answer, since a
 * network that loses much gives such signs all the time.
 */
const ROUND_PAUSE_MS = { first: 1_000, last: 60_000 }
/** Members that a round checks. */
const MAX_ROUND_MEMBERS = 64

export class MassFailure {
  readonly #context: GossipContext
  readonly #check: (row: number) => void
  #lastSign = { row: -1, at: Number.NEGATIVE_INFINITY }
  #manyAt = Number.NEGATIVE_INFINITY
  #nextRoundAt = Number.NEGATIVE_INFINITY
  #pause = ROUND_PAUSE_MS.first

  constructor(context: GossipContext, check: (row: number) => void) {
    this.#context = context
    this.#check = check
  }

  /** It lasts for a while after most are declared dead, since the last ones belong to it too. */
  get isOngoing(): boolean {
    return this.#context.clock.now - this.#manyAt <= MASS_FAILURE_WINDOW_MS
  }

  /** So many members have failed their last checks. */
  onFailing(count: number): void {
    if (count >= MIN_FAILING) this.#manyAt = this.#context.clock.now
  }

  /** A member has failed its first check, so the signs were right. */
  onNewFailure(): void {
    this.#pause = ROUND_PAUSE_MS.first
    this.#nextRoundAt = Math.min(this.#nextRoundAt, this.#context.clock.now + this.#pause)
  }

  /** Something says that the process of this member has ended. */
  onEvidence(row: number): void {
    const { clock, members, random, self } = this.#context
    const before = this.#lastSign
    const isTogether = before.row !== row && clock.now - before.at <= MASS_FAILURE_WINDOW_MS
    this.#lastSign = { row, at: clock.now }
    if (!isTogether || clock.now < this.#nextRoundAt) return
    this.#nextRoundAt = clock.now + this.#pause
    this.#pause = Math.min(ROUND_PAUSE_MS.last, 2 * this.#pause)
    const { size } = members.list
    const first = random.below(size)
    for (let i = 0; i < Math.min(size, MAX_ROUND_MEMBERS); i++) {
      const other = members.list.at((first + i) % size)
      if (other !== self.row && members.state[other] === NODE_STATE.alive) this.#check(other)
    }
  }
}
