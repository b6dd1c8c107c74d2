/**
 * The gossip side of `waitForJoin()`. A call is answered when the attempt at the seeds is over, so
 * that the member list is complete and, after a join, a peer lists this member. Seeds that stay
 * silent delay the answer by `MAX_SILENCE_MS` at most. Each process has one call pending at most.
 */

import type { FolkmootError } from '../../errors/errors.ts'
import type { JoinRefused } from '../../errors/joins.ts'
import type { JoinOutcome } from '../../mail/commands.ts'
import { isRefusalOfCluster, unreachedError } from '../../mail/join-refusals.ts'
import type { GossipContext } from '../context.ts'
import type { Rejoin } from './rejoin.ts'
import { type JoinProgress, SEED_GRACE_MS } from './seed-dialer.ts'

/** Frameworks limit their start-up: Fastify gives a plugin 10 s. The dials continue afterwards. */
const MAX_SILENCE_MS = 4_000

interface Attempt {
  readonly listedSeeds: readonly string[] | undefined
  readonly overdueAt: number
  /** Set if its refusals are reported. */
  progress?: JoinProgress
}

export class JoinWaits {
  readonly #context: GossipContext
  readonly #rejoin: Rejoin
  readonly #calls: number[] = []
  /** The attempts in progress that began without peers. */
  readonly #attempts = new Set<Attempt>()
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

  /** This member begins to dial its seeds. */
  onAttempt(isAlone: boolean, listedSeeds: readonly string[] | undefined): Attempt {
    const attempt = { listedSeeds, overdueAt: this.#context.clock.now + MAX_SILENCE_MS }
    if (isAlone) this.#attempts.add(attempt)
    return attempt
  }

  onAttemptEnd(attempt: Attempt, error?: FolkmootError): void {
    this.#attempts.delete(attempt)
    this.#refusal = isRefusalOfCluster(error, attempt.listedSeeds) ? error : undefined
  }

  get wakeAt(): number {
    if (this.#calls.length === 0) return Number.POSITIVE_INFINITY
    const times = [this.#graceEndsAt, ...[...this.#attempts].map(({ overdueAt }) => overdueAt)]
    // A merge in progress has its own turns, and so has a busy member.
    return Math.min(...times.filter((time) => time > this.#context.clock.now))
  }

  /** To be called at the end of every turn, and before the next attempt begins. */
  check(): void {
    if (this.#calls.length === 0) return
    const { clock, outbox, self } = this.#context
    const isJoined = this.#rejoin.connection === 'joined'
    if (isJoined) this.#graceEndsAt = Math.min(this.#graceEndsAt, clock.now + SEED_GRACE_MS)
    const attempts = [...this.#attempts]
    const isPending = isJoined
      ? outbox.hasHeldJoins || (attempts.length > 0 && clock.now < this.#graceEndsAt)
      : attempts.some((attempt) => this.#mayFindMember(attempt)) || this.#rejoin.hasUntriedSeeds
    if (isPending && self.phase === 'alive') return
    this.#graceEndsAt = Number.POSITIVE_INFINITY
    const outcome: JoinOutcome = isJoined ? 'joined' : 'alone'
    const refusal = isJoined ? undefined : (this.#refusalSoFar() ?? this.#refusal)
    for (const id of this.#calls.splice(0)) {
      if (refusal === undefined) outbox.reply<'wait-for-join'>(id, outcome)
      else outbox.replyError(id, refusal)
    }
  }

  #mayFindMember({ overdueAt, progress }: Attempt): boolean {
    if (this.#context.clock.now < overdueAt) return true
    return (
      progress !== undefined &&
      (progress.hasBusyMember() || progress.outcomes().some(({ reached }) => reached))
    )
  }

  /** A silent seed must not hide the refusal by another one. */
  #refusalSoFar(): JoinRefused | undefined {
    for (const { progress, listedSeeds } of this.#attempts) {
      const error = progress && unreachedError(progress.outcomes(), this.#context.settings.keyringFile)
      if (isRefusalOfCluster(error, listedSeeds)) return error
    }
    return undefined
  }
}
