/**
 * The gossip side of `waitForJoin()`. A call is answered when the attempt at the seeds is over, so
 * that the member list is complete and, after a join, a peer lists this member. Seeds that stay
 * silent delay the answer by `MAX_SILENCE_MS` at most. Each process has one call pending at most.
 *
 * A seed that lists this member's name at another address still sends its state, so this member
 * looks joined. The call then waits for a ping to that address: an ack means that the name is taken,
 * and silence that this process replaces a dead one.
 */

import type { FolkmootError } from '../../errors/errors.ts'
import { JoinRefused } from '../../errors/joins.ts'
import type { JoinOutcome } from '../../mail/commands.ts'
import { isRefusalOfCluster, unreachedError } from '../../mail/join-refusals.ts'
import type { GossipContext } from '../context.ts'
import { isListed, type PeerEntry } from '../table/own-entry.ts'
import { nameTaken } from './join-result.ts'
import type { Rejoin } from './rejoin.ts'
import { type JoinProgress, SEED_GRACE_MS } from './seed-dialer.ts'

/** Frameworks limit their start-up: Fastify gives a plugin 10 s. The dials continue afterwards. */
const MAX_SILENCE_MS = 4_000
/** The wait for a process with this member's name that accepts a connection, but does not respond. */
const MAX_RIVAL_WAIT_MS = 8_000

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
  /** Since when a call has waited although this member has a peer; otherwise `Infinity`. */
  #joinedAt = Number.POSITIVE_INFINITY
  /** The other address at which a seed lists this member's name. Empty once a peer lists this member. */
  #rival = ''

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

  /** A state has this entry for this member. `seed`: it is the response to this member's first join. */
  onEntry(entry: PeerEntry, source: 'seed' | 'peer'): void {
    if (isListed(entry)) this.onListed()
    else if (entry.state === 'elsewhere' && source === 'seed') this.#rival = entry.address
  }

  /** A peer lists this member at its own address. */
  onListed(): void {
    this.#rival = ''
  }

  get wakeAt(): number {
    if (this.#calls.length === 0) return Number.POSITIVE_INFINITY
    const times = [
      this.#joinedAt + SEED_GRACE_MS,
      this.#joinedAt + MAX_RIVAL_WAIT_MS,
      ...[...this.#attempts].map(({ overdueAt }) => overdueAt),
    ]
    // A merge in progress has its own turns, and so has a busy member.
    return Math.min(...times.filter((time) => time > this.#context.clock.now))
  }

  /** To be called at the end of every turn, and before the next attempt begins. */
  update(): void {
    if (this.#calls.length === 0) return
    const { clock, outbox, self } = this.#context
    const isJoined = this.#rejoin.connection === 'joined'
    if (isJoined) this.#joinedAt = Math.min(this.#joinedAt, clock.now)
    const nameRefusal = this.#nameRefusal()
    const isPending = isJoined
      ? nameRefusal === undefined && this.#isJoinIncomplete
      : [...this.#attempts].some((attempt) => this.#mayFindMember(attempt)) || this.#rejoin.hasUntriedSeeds
    if (isPending && self.phase === 'alive') return
    this.#joinedAt = Number.POSITIVE_INFINITY
    const outcome: JoinOutcome = isJoined ? 'joined' : 'alone'
    const refusal = isJoined ? nameRefusal : (this.#refusalSoFar() ?? this.#refusal)
    for (const id of this.#calls.splice(0)) {
      if (refusal === undefined) outbox.reply<'wait-for-join'>(id, outcome)
      else outbox.replyError(id, refusal)
    }
  }

  /** Whether this member has a peer, but its list may still grow, or its name may turn out to be taken. */
  get #isJoinIncomplete(): boolean {
    const { clock, outbox, self } = this.#context
    const isDialing = this.#attempts.size > 0
    if (outbox.hasHeldJoins || (isDialing && clock.now < this.#joinedAt + SEED_GRACE_MS)) return true
    const hasRival = self.rivalPings > 0 || self.contestedBy !== ''
    const isNameInDoubt = isDialing ? hasRival : this.#rival !== '' && self.rivalPings > 0
    return isNameInDoubt && clock.now < this.#joinedAt + MAX_RIVAL_WAIT_MS
  }

  #nameRefusal(): JoinRefused | undefined {
    const { self } = this.#context
    if (this.#rival === '' || this.#rival !== self.contestedBy) return undefined
    const { reason, detail } = nameTaken(self, this.#rival)
    const outcomes = [...this.#attempts].flatMap(({ progress }) => progress?.outcomes() ?? [])
    return new JoinRefused(reason, detail, this.#refusal?.outcomes ?? outcomes)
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
