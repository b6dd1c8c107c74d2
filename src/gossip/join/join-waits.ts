/**
 * The gossip side of `waitForJoin()`. A call is answered when the attempt at the seeds is over, so
 * that the member list is complete and, after a join, a peer lists this member. Each process has
 * one call pending at most.
 */

import type { JoinOutcome } from '../../actors/commands.ts'
import { type FolkmootError, JoinRefused } from '../../errors/errors.ts'
import type { GossipContext } from '../context.ts'
import type { Rejoin } from './rejoin.ts'
import { SEED_GRACE_MS } from './seed-dialer.ts'

export class JoinWaits {
  readonly #context: GossipContext
  readonly #rejoin: Rejoin
  readonly #calls: number[] = []
  #isAttempting = false
  #refusal: JoinRefused | undefined
  /** `Infinity` unless a call waits although this member has a peer. */
  #graceEndsAt = Number.POSITIVE_INFINITY

  constructor(context: GossipContext, rejoin: Rejoin) {
    this.#context = context
    this.#rejoin = rejoin
  }

  add(id: number): void {
    this.#calls.push(id)
  }

  /** A member without peers has begun to dial all its seeds. */
  onAttempt(): void {
    this.#isAttempting = true
  }

  onAttemptEnd(error?: FolkmootError): void {
    this.#isAttempting = false
    this.#refusal = error instanceof JoinRefused ? error : undefined
  }

  get wakeAt(): number {
    // A merge in progress has its own turns.
    return this.#graceEndsAt > this.#context.clock.now ? this.#graceEndsAt : Number.POSITIVE_INFINITY
  }

  /** To be called at the end of every turn, and before the next attempt begins. */
  check(): void {
    if (this.#calls.length === 0) return
    const { clock, outbox, self } = this.#context
    const isJoined = this.#rejoin.connection === 'joined'
    if (isJoined) this.#graceEndsAt = Math.min(this.#graceEndsAt, clock.now + SEED_GRACE_MS)
    const isPending = isJoined
      ? outbox.hasHeldJoins || (this.#isAttempting && clock.now < this.#graceEndsAt)
      : this.#isAttempting || this.#rejoin.hasUntriedSeeds
    if (isPending && self.phase === 'alive') return
    this.#graceEndsAt = Number.POSITIVE_INFINITY
    const outcome: JoinOutcome = isJoined ? 'joined' : 'alone'
    for (const id of this.#calls.splice(0)) {
      if (isJoined || this.#refusal === undefined) outbox.reply<'wait-for-join'>(id, outcome)
      else outbox.replyError(id, this.#refusal)
    }
  }
}
