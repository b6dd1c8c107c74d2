/**
 * Declares members dead long before their suspicions time out, if it is certain that their
 * processes have ended. No sign alone is enough:
 *
 *     the member was watched here, and its connection has ended; no ack comes since; and another watcher says the same      --> dead at once
 *     the same, but only somebody who has not watched it suspects it                                                        --> dead after 2 s
 *     nobody watches it, as a Serf agent; its port refuses connections, no ack comes, and another member suspects it too     --> dead after 3 s
 *     the same for one that is no agent, while many fail together: its watchers are gone too                                 --> dead after 2 s
 *     its connection is open here, or two processes have its name                                                            --> never early
 *
 * In a cluster of two or three nobody else has to suspect it. A Serf agent that is restarted in
 * place comes back within those 3 s. The option `restartGrace` gives all members such a time, and
 * a member that announces its restart has 5 s. Others may restart with it and tell only watchers
 * that restart too, so for that time only the end of a connection counts.
 *
 *     stream ends, or a suspicion comes --> check (detector) --> alive: forgotten
 *                                             ^          '-----> refused, silent: suspected, and the other watchers are told --> judged
 *                                             '------ 0.5 s ------'
 */
import type { TimedPart } from '../../actors/actor.ts'
import { STATUS } from '../../actors/event-records.ts'
import type { ToGossip } from '../../actors/mail.ts'
import { fromLatin, toLatin } from '../../util/bytes.ts'
import { Throttle } from '../../util/rate-limits.ts'
import { formatIp } from '../../wire/address.ts'
import { SIGN } from '../../wire/messages/claim.ts'
import type { GossipContext } from '../context.ts'
import type { WatchedStreams } from '../push-pull/watched-streams.ts'
import { followers, WATCHERS, type WatchEnd } from '../watch-ring.ts'
import type { Watchers } from '../watchers.ts'
import type { Announcer } from './announcer.ts'
import { MassFailure } from './mass-failure.ts'
import type { Membership } from './membership.ts'
import type { NameConflicts } from './name-conflicts.ts'
import { isActive, NODE_STATE } from './protocol-rules.ts'

/**
 * Milliseconds for which a member must refuse or be silent if only one watcher says that its
 * connection has ended, or if its watchers have ended with it.
 */
const ONE_WATCHER = 2_000
/** The same if nobody watches it. */
const NO_WATCHER = 3_000
/** The same if it has announced a restart. */
const RESTART = 5_000
/**
 * Milliseconds after which a member that wants to be watched has connected, also if this
 * node has just restarted.
 */
const CONNECTED = 15_000
/** Milliseconds between two checks of a suspect. */
const CHECK_AGAIN = 500
/** The same if the last one has had no result. */
const NO_RESULT = 10_000
/** Milliseconds by which a check may be faster than the one before. */
const SLACK = 20
/** The same for a member that this node is to watch from now on. */
const WARD_AGAIN = 5_000
/**
 * Members that get the message of an end directly, besides the three watchers: some may
 * be dead too.
 */
const SPARES = 3
/**
 * A member accuses another one by itself only if a third one has answered it within this time.
 * Otherwise the fault may be here.
 */
const HEARD = 2_000

/** Suspects that are looked at. Beyond it they have their usual timeouts. */
const MOST_CASES = 1_024

type Checked = Extract<ToGossip, { type: 'checked' }>

interface Case {
  readonly instance: number
  /** A new one refutes all that was seen before. */
  readonly incarnation: number
  /**
   * When the connection by which this node watched the member ended; undefined if it did
   * not watch it.
   */
  endedAt: number | undefined
  /** Since when all checks have failed; undefined before the first one. */
  failingSince: number | undefined
  /** Milliseconds that the member has to be back. */
  grace: number
  isRefused: boolean
  /** It has said that it has itself watched, so it is no Serf agent. */
  isWatched: boolean
  /** The application has asked whether the member lives. */
  isAsked: boolean
  /**
   * Watchers whose connections have ended, and other members that suspect it. One
   * character for each byte.
   */
  readonly watchers: Set<string>
  readonly others: Set<string>
  checkAt: number
}

export class EarlyDeaths implements TimedPart {
  readonly #context: GossipContext
  readonly #membership: Membership
  readonly #announcer: Announcer
  readonly #streams: WatchedStreams
  readonly #watchers: Watchers
  readonly #conflicts: NameConflicts
  readonly #cases = new Map<number, Case>()
  /** When a check was last answered. */
  #heardAt = Number.NEGATIVE_INFINITY
  /** When a member last announced its restart. */
  #restartAt = Number.NEGATIVE_INFINITY
  readonly #massFailure: MassFailure
  readonly #checkedWards = new Throttle<string>(WARD_AGAIN, MOST_CASES)

  constructor(
    context: GossipContext,
    membership: Membership,
    announcer: Announcer,
    streams: WatchedStreams,
    watchers: Watchers,
    conflicts: NameConflicts,
  ) {
    this.#context = context
    this.#membership = membership
    this.#announcer = announcer
    this.#streams = streams
    this.#watchers = watchers
    this.#conflicts = conflicts
    this.#massFailure = new MassFailure(context, (row) => this.check(row))
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { checkAt } of this.#cases.values()) next = Math.min(next, checkAt)
    return next
  }

  /**
   * The process of a member no longer holds the connection by which it was watched from
   * this address.
   */
  connectionEnded(name: string, ip: string, end: WatchEnd): void {
    const { members, clock, self } = this.#context
    const bytes = fromLatin(name)
    const row = members.find(bytes, 0, bytes.length)
    // One that leaves says so before it ends.
    if (
      row < 0 ||
      row === self.row ||
      !isActive(members.state[row]) ||
      members.status[row] === STATUS.leaving
    )
      return
    if (formatIp(members.address(row)) !== ip) return
    const found = this.#open(row)
    if (found === undefined) return
    found.endedAt = clock.now
    if (end === 'restart') {
      found.grace = Math.max(found.grace, RESTART)
      this.#restartAt = clock.now
    }
    this.#check(row, found)
    this.#massFailure.onSign(row)
  }

  /** `from` suspects a member, perhaps because the connection by which it watched it has ended. */
  onSuspicion(row: number, from: string, sign: number): void {
    const { members, self } = this.#context
    if (row === self.row || from === self.key || members.state[row] !== NODE_STATE.suspect) return
    const known = this.#cases.get(row)
    // Others cannot know whether its process holds a connection.
    const isOurs = known !== undefined || sign === SIGN.connection || this.#watchers.wards.has(row)
    if (!isOurs || this.#isHeld(row)) return
    const found = this.#open(row)
    if (found === undefined) return
    if (sign === SIGN.connection) found.watchers.add(from)
    else found.others.add(from)
    if (known !== found) this.#check(row, found)
    else this.#judge(row, found)
  }

  /** The detector has checked a member. */
  onChecked({ row, instance, incarnation, result, took, isWatched }: Checked): void {
    const { clock, members } = this.#context
    if (result === 'alive') {
      this.#heardAt = clock.now
      this.#cases.delete(row)
      return
    }
    if (!members.isUsed(row) || members.instance.get(row) !== instance || !isActive(members.state[row]))
      return
    const found = this.#open(row)
    if (found === undefined) return
    // Silence alone is left to the regular probes and to the usual timeouts.
    if (result === 'silent' && found.endedAt === undefined && !found.isAsked) return this.forget(row)
    if (found.failingSince === undefined) {
      found.failingSince = clock.now - took
      this.#massFailure.onNewFailure()
    }
    this.#massFailure.onFailing(this.#failing)
    found.isWatched = isWatched
    found.isRefused = result === 'refused'
    this.#massFailure.onSign(row)
    this.#planCheck(found, took)
    if (!this.#mayAccuse(row, found)) return
    this.#membership.probeFailed(row, instance, incarnation)
    if (members.state[row] !== NODE_STATE.suspect) return
    this.#tellWatchers(row, found.endedAt === undefined ? SIGN.none : SIGN.connection)
    this.#judge(row, found)
  }

  /**
   * This node is to watch a member from now on. That others are gone may have a reason that
   * concerns this one too.
   */
  checkWard(row: number): void {
    const { clock, members } = this.#context
    // With each suspicion the ring changes for a moment.
    if (this.#checkedWards.allows(`${row} ${members.instance.get(row)}`, clock.now)) this.check(row)
  }

  check(row: number): void {
    const { outbox, members, self } = this.#context
    if (!self.isMuted) outbox.toDetector({ type: 'check', row, instance: members.instance.get(row) })
  }

  /** The application could not reach a member. */
  ask(row: number): void {
    const found = this.#open(row)
    if (found !== undefined) found.isAsked = true
    this.check(row)
  }

  /** The member is alive, dead or has left. */
  forget(row: number): void {
    this.#cases.delete(row)
  }

  wake(): void {
    const { clock, members } = this.#context
    for (const [row, found] of this.#cases) {
      if (clock.now < found.checkAt) continue
      if (members.instance.get(row) !== found.instance || !isActive(members.state[row]))
        this.#cases.delete(row)
      else this.#check(row, found)
    }
  }

  #open(row: number): Case | undefined {
    const { members, settings } = this.#context
    const instance = members.instance.get(row)
    const known = this.#cases.get(row)
    const incarnation = members.incarnation.get(row)
    if (known?.instance === instance && known.incarnation === incarnation) return known
    if (known === undefined && this.#cases.size >= MOST_CASES) return undefined
    const found: Case = {
      instance,
      incarnation,
      endedAt: undefined,
      failingSince: undefined,
      grace: settings.restartGrace,
      isRefused: false,
      isWatched: false,
      isAsked: false,
      watchers: new Set(),
      others: new Set(),
      checkAt: Number.POSITIVE_INFINITY,
    }
    this.#cases.set(row, found)
    return found
  }

  /**
   * Plans the next check, and one that ends when the member has failed for long enough. A member
   * may be back at the last moment.
   */
  #planCheck(found: Case, took: number): void {
    const { clock } = this.#context
    found.checkAt = clock.now + CHECK_AGAIN
    const since = found.failingSince ?? clock.now
    for (const wanted of [ONE_WATCHER, NO_WATCHER]) {
      const last = since + wanted - took + SLACK
      if (last > clock.now) found.checkAt = Math.min(found.checkAt, last)
    }
  }

  #check(row: number, found: Case): void {
    // The result plans the next one. The detector gives none if it has too much to do.
    found.checkAt = this.#context.clock.now + NO_RESULT
    this.check(row)
  }

  #isHeld(row: number): boolean {
    const { members } = this.#context
    return this.#streams.find(toLatin(members.name(row)), formatIp(members.address(row))) !== undefined
  }

  #judge(row: number, found: Case): void {
    const { members, clock, self } = this.#context
    const { failingSince, endedAt, watchers, others, isRefused, isWatched, grace } = found
    if (failingSince === undefined || members.state[row] !== NODE_STATE.suspect || self.isMuted) return
    if (this.#isHeld(row) || members.status[row] === STATUS.leaving) return this.forget(row)
    if (this.#conflicts.isContested(row)) return this.forget(row)
    const isSmall = members.aliveCount <= WATCHERS
    const failingFor = clock.now - failingSince
    if (endedAt !== undefined) {
      if (clock.now - endedAt < grace) return
      const [watcher] = watchers
      if (watcher !== undefined) return this.#declare(row, SIGN.connection, watcher)
      if (failingFor < ONE_WATCHER || !isRefused) return
      if (isSmall || others.size > 0) this.#declare(row, SIGN.connection, [...others][0] ?? '')
      return
    }
    const patience = isWatched && this.#massFailure.isUnderWay ? ONE_WATCHER : NO_WATCHER
    if (!isRefused || failingFor < Math.max(patience, grace) || this.#isRestartUnderWay) return
    const witness = [...watchers, ...others][0]
    if (witness === undefined && !isSmall) return
    if (this.#isUnwatched(row)) this.#declare(row, SIGN.refusal, witness ?? '')
  }

  /**
   * Whether the member would hold a connection to this node by now if it could. Of many that fail
   * together most have lost their watchers.
   */
  #isUnwatched(row: number): boolean {
    const ward = this.#watchers.wards.get(row)
    if (ward === undefined) return false
    return this.#context.clock.now - ward.since >= CONNECTED || this.#massFailure.isUnderWay
  }

  #declare(row: number, sign: number, witness: string): void {
    this.#cases.delete(row)
    this.#membership.declareEarly(row, { sign, witness: fromLatin(witness) })
  }

  /**
   * A process that holds its connection here runs, though it may be about to restart its threads.
   * Those that do not watch a member cannot know that, so they accuse it only if many fail
   * together. And a node that nobody answers may be ill itself.
   */
  #mayAccuse(row: number, { failingSince, endedAt, isAsked, watchers, others, grace }: Case): boolean {
    const { members, clock } = this.#context
    if (this.#isHeld(row) || members.status[row] === STATUS.leaving) return false
    if (clock.now - (failingSince ?? clock.now) < grace) return false
    if (endedAt !== undefined) return true
    const isHeard = clock.now - this.#heardAt <= HEARD
    if (!isHeard && watchers.size + others.size === 0) return false
    if (isAsked) return true
    return !this.#isRestartUnderWay && (this.#watchers.wards.has(row) || this.#massFailure.isUnderWay)
  }

  get #isRestartUnderWay(): boolean {
    return this.#context.clock.now - this.#restartAt < RESTART
  }

  get #failing(): number {
    let failing = 0
    for (const { failingSince } of this.#cases.values()) if (failingSince !== undefined) failing += 1
    return failing
  }

  #tellWatchers(row: number, sign: number): void {
    const { members, self } = this.#context
    const isAlive = (state: number) => state === NODE_STATE.alive
    for (const to of followers(members, row, WATCHERS + SPARES, isAlive))
      if (to !== self.row) this.#announcer.sendSuspicion(row, to, sign)
  }
}
