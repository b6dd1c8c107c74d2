/**
 * Removes members that are gone, like `Serf.reap` and `Serf.handlePrune`:
 *
 *     failed    `reconnectTimeout` after it failed
 *     left      `tombstoneTimeout` after it left
 *     pruned    as soon as it is gone
 *
 * Before Serf removes a pruned member that was alive, it waits six seconds with its lock held, and
 * then removes it even if it is still running. Here a timer waits as long, and a member that is
 * still alive is kept.
 *
 * A late message must not resurrect a removed member. The time of its last intent therefore stays
 * among the recent intents, and memberlist's entry stays as a tombstone for `gossipToTheDeadTime`.
 * The tombstone rejects old alive messages. A push/pull shows it to the member, which can then send
 * a newer one.
 */
import { EVENT, STATUS } from '../../mail/event-records.ts'
import { ruledTimeout } from '../../options/reap-rules.ts'
import { toLatin } from '../../util/bytes.ts'
import { Throttle, TokenBucket } from '../../util/rate-limits.ts'
import type { GossipContext } from '../context.ts'
import { isActive, NODE_STATE } from '../table/protocol-rules.ts'
import type { RecentIntents } from './intents.ts'

/**
 * The rate limit for applying prunes; one member sends a burst of 64 and then one a second. A prune
 * above the limit counts as a leave.
 */
const PRUNE_BURST = 256
const PRUNES_PER_SECOND = 16
const WARN_INTERVAL_MS = 60_000

/** A member that is to be removed when it is gone. */
interface Pruning {
  /** Detects that the row was reused for another member. */
  instance: number
  at: number
}

export class Reaper {
  readonly #context: GossipContext
  readonly #intents: RecentIntents
  /** By row. All wait equally long, so the first one is due first. */
  readonly #prunings = new Map<number, Pruning>()
  readonly #prunes = new TokenBucket(PRUNE_BURST, PRUNES_PER_SECOND)
  readonly #warnings = new Throttle<'prunes'>(WARN_INTERVAL_MS, 1)
  #reapAt = Number.POSITIVE_INFINITY

  constructor(context: GossipContext, intents: RecentIntents) {
    this.#context = context
    this.#intents = intents
  }

  begin(): void {
    this.#planReap()
  }

  get wakeAt(): number {
    for (const { at } of this.#prunings.values()) return Math.min(at, this.#reapAt)
    return this.#reapAt
  }

  /**
   * A leave intent asks to prune this member. If it is not known to be gone, it gets time to leave.
   */
  prune(row: number): void {
    const { members, self, counters, settings, clock } = this.#context
    if (row === self.row) return
    if (!this.#prunes.take(clock.now)) {
      counters.add('drop.prune-rate')
      return this.#warn()
    }
    const status = members.status[row]
    if (status === STATUS.left || status === STATUS.failed) this.#remove(row)
    else if (!this.#prunings.has(row)) {
      const at = clock.now + settings.broadcastTimeout + settings.leavePropagateDelay
      this.#prunings.set(row, { instance: members.instance.get(row), at })
    }
  }

  #warn(): void {
    const { log, clock } = this.#context
    if (!this.#warnings.allows('prunes', clock.now)) return
    const rate = `${PRUNES_PER_SECOND} prunes a second`
    log('warn', `received more than ${rate}: the excess members stay listed as left`)
  }

  wake(): void {
    const { now } = this.#context.clock
    for (const [row, pruning] of this.#prunings) {
      if (pruning.at > now) break
      this.#prunings.delete(row)
      this.#finishPrune(row, pruning.instance)
    }
    if (now < this.#reapAt) return
    this.#planReap()
    this.#reap()
  }

  /**
   * Removes members that no longer receive gossip from memberlist's layer
   * (`memberlist.resetNodes`).
   */
  forgetDead(): void {
    const { members, self, outbox, settings, clock } = this.#context
    for (const row of this.#goneRows()) {
      if (row === self.row || clock.now - members.goneAt(row) < settings.gossipToTheDeadTime) continue
      members.setState(row, NODE_STATE.forgotten, clock.now)
      outbox.onPeerChanged(row)
      if (members.status[row] === STATUS.none) this.#freeRow(row)
    }
  }

  /**
   * Rows that are dead or left. They are collected first, since the list changes while
   * members are forgotten.
   */
  #goneRows(): number[] {
    const { members } = this.#context
    const rows: number[] = []
    if (members.countOf(NODE_STATE.dead) + members.countOf(NODE_STATE.left) === 0) return rows
    for (let i = 0; i < members.list.size; i++) {
      const row = members.list.at(i)
      if (!isActive(members.state[row])) rows.push(row)
    }
    return rows
  }

  /** Frees the row of a member that both layers have forgotten. */
  #freeRow(row: number): void {
    this.#context.broadcasts.membership.forget(row)
    this.#context.members.remove(row)
  }

  #finishPrune(row: number, instance: number): void {
    const { members, counters } = this.#context
    const isSame = members.isCurrent(row, instance)
    if (!isSame || members.status[row] === STATUS.none) return
    if (isActive(members.state[row])) counters.add('folkmoot.prune.kept')
    else this.#remove(row)
  }

  #planReap(): void {
    this.#reapAt = this.#context.clock.now + this.#context.settings.reapInterval
  }

  #reap(): void {
    const { members, self, clock, settings } = this.#context
    const { reconnectTimeout, tombstoneTimeout, reapRules } = settings
    const shortest = Math.min(reconnectTimeout, tombstoneTimeout, ...reapRules.map(({ after }) => after))
    for (const row of members.departedRows) {
      const age = clock.now - members.leftAt(row)
      // All further members have departed later.
      if (age <= shortest) break
      const status = members.status[row]
      if (row === self.row || (status !== STATUS.failed && status !== STATUS.left)) continue
      if (age > this.#timeout(row, status)) this.#remove(row)
    }
  }

  #timeout(row: number, status: number): number {
    const { reconnectTimeout, tombstoneTimeout, reapRules } = this.#context.settings
    const ruled =
      reapRules.length === 0 ? undefined : ruledTimeout(reapRules, this.#context.members.meta(row))
    return ruled ?? (status === STATUS.failed ? reconnectTimeout : tombstoneTimeout)
  }

  /** Removes a member from Serf's layer. */
  #remove(row: number): void {
    const { members, outbox, counters, clock } = this.#context
    this.#intents.keepForRemoved(toLatin(members.name(row)), members.statusTime(row), clock.now)
    counters.add('folkmoot.member.reaped')
    outbox.addMemberEvent(EVENT.memberReap, row)
    // Peers believe a leave in a state, and a failed member may be alive behind a partition.
    const tombstone = members.status[row] === STATUS.failed ? NODE_STATE.dead : NODE_STATE.left
    members.setStatus(row, STATUS.none)
    members.setStatusTime(row, 0)
    // If memberlist has already forgotten it, a tombstone is restored to reject old alive messages.
    if (members.state[row] === NODE_STATE.forgotten) members.setState(row, tombstone, clock.now)
  }
}
