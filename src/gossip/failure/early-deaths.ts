/**
 * Fast failure detection: checks members whose processes may have exited, collects the evidence,
 * and acts on the rules of `verdict.ts`.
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
import { EVIDENCE } from '../../wire/messages/claim.ts'
import type { GossipContext } from '../context.ts'
import type { Announcer } from '../membership/announcer.ts'
import type { Membership } from '../membership/membership.ts'
import type { NameConflicts } from '../membership/name-conflicts.ts'
import type { WatchEnd, WatchedStreams } from '../streams/watched-streams.ts'
import { chooseRows } from '../table/node-list.ts'
import { isActive, NODE_STATE } from '../table/protocol-rules.ts'
import { MASS_FAILURE_WINDOW_MS, MassFailure } from './mass-failure.ts'
import {
  maySuspect,
  type Observations,
  PAIR_REFUSAL_MS,
  REFUSAL_MS,
  UNWATCHED_REFUSAL_MS,
  verdictOn,
} from './verdict.ts'
import { followers, WATCHERS_PER_MEMBER } from './watch-ring.ts'
import type { Watchers } from './watchers.ts'

/** The time that a member has for a restart that it has announced. */
const RESTART_GRACE_MS = 5_000
/** A member has connected to a new watcher within this time, also if the watcher has just restarted. */
const WATCH_SETUP_MS = 15_000
/** The pause between two checks of a suspect. */
const CHECK_INTERVAL_MS = 500
/** A check without a result is repeated after this time. An overloaded detector drops checks. */
const CHECK_TIMEOUT_MS = 10_000
/** A check may be this much faster than the one before. */
const CHECK_JITTER_MS = 20
/** The least time between two checks of a member because this node has become its watcher. */
const WARD_CHECK_INTERVAL_MS = 5_000
/** Members that are told of a suspicion directly, besides the watchers, which may be dead too. */
const SPARE_WATCHERS = 3
/** For this time, an answered check shows that the network of this node works. */
const RECENT_ACK_MS = 2_000
/**
 * If a member does not answer `probe()` within this part of `probeTimeout`, other members are
 * checked too. Their acks show that the network of this node works.
 */
const NETWORK_CHECK_DELAY = 0.2
const NETWORK_CHECK_MEMBERS = 3
/** Members with a record. Further ones are left to their suspicions. */
const MAX_CASES = 1_024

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
  /** When the application last called `probe()` for the member; `Infinity` if it has not. */
  askedAt: number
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
  /** When a watch connection last ended. */
  #disconnectedAt = Number.NEGATIVE_INFINITY
  #networkCheckAt = Number.POSITIVE_INFINITY
  /** When a member last announced its restart. */
  #restartAt = Number.NEGATIVE_INFINITY
  readonly #massFailure: MassFailure
  readonly #checkedWards = new Throttle<string>(WARD_CHECK_INTERVAL_MS, MAX_CASES)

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
    this.#massFailure = new MassFailure(context, (row) => this.#sendCheck(row))
  }

  get wakeAt(): number {
    let next = this.#networkCheckAt
    for (const { checkAt } of this.#cases.values()) next = Math.min(next, checkAt)
    return next
  }

  /**
   * The process of a member no longer holds the connection by which it was watched from
   * this address.
   */
  connectionEnded(name: string, ip: string, end: WatchEnd): void {
    const { members, clock } = this.#context
    const bytes = fromLatin(name)
    const row = members.find(bytes, 0, bytes.length)
    if (!this.#isPeer(row) || members.status[row] === STATUS.leaving) return
    if (formatIp(members.address(row)) !== ip) return
    const found = this.#open(row)
    if (found === undefined) return
    found.endedAt = clock.now
    this.#disconnectedAt = clock.now
    if (end === 'restart') {
      found.grace = Math.max(found.grace, RESTART_GRACE_MS)
      this.#restartAt = clock.now
    }
    this.#check(row, found)
    this.#massFailure.onSign(row)
  }

  /** `from` suspects a member, perhaps because the connection by which it watched it has ended. */
  onSuspicion(row: number, from: string, sign: number): void {
    const { members, self } = this.#context
    if (from === self.key || members.state[row] !== NODE_STATE.suspect) return
    const known = this.#cases.get(row)
    // Others cannot know whether its process holds a connection.
    const isOurs = known !== undefined || sign === EVIDENCE.connection || this.#watchers.wards.has(row)
    if (!isOurs || this.#isHeld(row)) return
    const found = this.#open(row)
    if (found === undefined) return
    if (sign === EVIDENCE.connection) found.watchers.add(from)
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
    if (!this.#isPeer(row) || members.instance.get(row) !== instance) return
    const found = this.#open(row)
    if (found === undefined) return
    // Silence alone is left to the regular probes and to the usual timeouts.
    if (result === 'silent' && found.endedAt === undefined && !isAsked(found)) {
      this.#cases.delete(row)
      return
    }
    if (found.failingSince === undefined) {
      found.failingSince = clock.now - took
      this.#massFailure.onNewFailure()
    }
    this.#massFailure.onFailing(this.#failing)
    found.isWatched = isWatched
    found.isRefused = result === 'refused'
    this.#massFailure.onSign(row)
    this.#planCheck(found, found.failingSince, took)
    if (!maySuspect(this.#observe(row, found, found.failingSince))) return
    this.#membership.probeFailed(row, instance, incarnation)
    if (members.state[row] !== NODE_STATE.suspect) return
    this.#tellWatchers(row, found.endedAt === undefined ? EVIDENCE.none : EVIDENCE.connection)
    this.#judge(row, found)
  }

  /**
   * This node is to watch a member from now on. That others are gone may have a reason that
   * concerns this one too.
   */
  checkWard(row: number): void {
    const { clock, members } = this.#context
    // With each suspicion the ring changes for a moment.
    if (this.#checkedWards.allows(`${row} ${members.instance.get(row)}`, clock.now)) this.#sendCheck(row)
  }

  /** The application could not reach a member. */
  ask(row: number): void {
    const { clock, settings } = this.#context
    const found = this.#open(row)
    if (found === undefined) return this.#sendCheck(row)
    found.askedAt = clock.now
    this.#check(row, found)
    const checkAt = clock.now + NETWORK_CHECK_DELAY * settings.probeTimeout
    this.#networkCheckAt = Math.min(this.#networkCheckAt, checkAt)
  }

  /** Whether the member is a suspect whose port refuses, so that a verdict is near. */
  isRefusing(row: number): boolean {
    return this.#context.members.state[row] === NODE_STATE.suspect && this.#refuses(row)
  }

  wake(): void {
    const { clock, members } = this.#context
    for (const [row, found] of this.#cases) {
      if (clock.now < found.checkAt) continue
      if (members.instance.get(row) !== found.instance || !this.#isPeer(row)) this.#cases.delete(row)
      else this.#check(row, found)
    }
    if (clock.now >= this.#networkCheckAt) this.#checkNetwork()
  }

  #checkNetwork(): void {
    const { members, random, self } = this.#context
    this.#networkCheckAt = Number.POSITIVE_INFINITY
    if (![...this.#cases.values()].some(isAsked)) return
    const isHealthy = (row: number) =>
      row !== self.row && members.state[row] === NODE_STATE.alive && !this.#cases.has(row)
    for (const row of chooseRows(members.list, random, NETWORK_CHECK_MEMBERS, isHealthy)) this.#sendCheck(row)
  }

  /** The record of the member in this row, unless the member has refuted it. */
  #find(row: number): Case | undefined {
    const { members } = this.#context
    const known = this.#cases.get(row)
    const isCurrent =
      known?.instance === members.instance.get(row) && known.incarnation === members.incarnation.get(row)
    return isCurrent ? known : undefined
  }

  #open(row: number): Case | undefined {
    const { members, settings } = this.#context
    const known = this.#find(row)
    if (known !== undefined) return known
    this.#cases.delete(row)
    if (this.#cases.size >= MAX_CASES) return undefined
    const found: Case = {
      instance: members.instance.get(row),
      incarnation: members.incarnation.get(row),
      endedAt: undefined,
      failingSince: undefined,
      grace: settings.restartGrace,
      isRefused: false,
      isWatched: false,
      askedAt: Number.POSITIVE_INFINITY,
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
  #planCheck(found: Case, since: number, took: number): void {
    const { clock, members } = this.#context
    // A pair has less time for as many pings, so that packet loss is no more likely to fail them all.
    const isUrgent = members.aliveCount === 2 && clock.now - since < PAIR_REFUSAL_MS
    found.checkAt = isUrgent ? clock.now : clock.now + CHECK_INTERVAL_MS
    for (const wanted of [REFUSAL_MS, UNWATCHED_REFUSAL_MS]) {
      const last = since + wanted - took + CHECK_JITTER_MS
      if (last > clock.now) found.checkAt = Math.min(found.checkAt, last)
    }
  }

  #check(row: number, found: Case): void {
    // The result plans the next one. The detector gives none if it has too much to do.
    found.checkAt = this.#context.clock.now + CHECK_TIMEOUT_MS
    this.#sendCheck(row)
  }

  #sendCheck(row: number): void {
    const { outbox, members, self } = this.#context
    if (!self.isMuted) outbox.toDetector({ type: 'check', row, instance: members.instance.get(row) })
  }

  /** Whether this row, which may be -1, holds another member that is alive or suspected. */
  #isPeer(row: number): boolean {
    const { members, self } = this.#context
    return row !== self.row && isActive(members.state[row])
  }

  #isHeld(row: number): boolean {
    const { members } = this.#context
    return this.#streams.find(toLatin(members.name(row)), formatIp(members.address(row))) !== undefined
  }

  #judge(row: number, found: Case): void {
    if (found.failingSince === undefined || this.#context.self.isMuted) return
    const verdict = verdictOn(this.#observe(row, found, found.failingSince))
    if (verdict === 'undecided') return
    this.#cases.delete(row)
    if (verdict === 'exempt') return
    const [witness = ''] = [...found.watchers, ...found.others]
    const sign = verdict === 'disconnected' ? EVIDENCE.connection : EVIDENCE.refusal
    this.#membership.declareEarly(row, { sign, witness: fromLatin(witness) })
  }

  #observe(row: number, found: Case, failingSince: number): Observations {
    const { members, clock } = this.#context
    const { now } = clock
    const ward = this.#watchers.wards.get(row)
    return {
      connection: this.#isHeld(row) ? 'open' : found.endedAt === undefined ? 'none' : 'closed',
      closedForMs: now - (found.endedAt ?? now),
      failingForMs: now - failingSince,
      graceMs: found.grace,
      isRefused: found.isRefused,
      witness: found.watchers.size > 0 ? 'watcher' : found.others.size > 0 ? 'member' : 'none',
      ward: ward === undefined ? 'none' : now - ward.since < WATCH_SETUP_MS ? 'new' : 'settled',
      isFolkmoot: found.isWatched,
      isLeaving: members.status[row] === STATUS.leaving,
      isNameContested: this.#conflicts.isContested(row),
      isAsked: isAsked(found),
      isNetworkUp: this.#heardAt >= Math.min(now - RECENT_ACK_MS, found.askedAt),
      memberCount: members.aliveCount,
      isLastMember: this.#disconnectedAt >= failingSince - MASS_FAILURE_WINDOW_MS && this.#allRefuse,
      isMassFailure: this.#massFailure.isUnderWay,
      isRestartUnderWay: now - this.#restartAt < RESTART_GRACE_MS,
    }
  }

  #refuses(row: number): boolean {
    return this.#find(row)?.isRefused === true
  }

  /** Whether the ports of all other members refuse, and none of them holds a connection here. */
  get #allRefuse(): boolean {
    const { members } = this.#context
    for (let i = 0; i < members.list.size; i++) {
      const row = members.list.at(i)
      if (this.#isPeer(row) && (!this.#refuses(row) || this.#isHeld(row))) return false
    }
    return true
  }

  get #failing(): number {
    let failing = 0
    for (const { failingSince } of this.#cases.values()) if (failingSince !== undefined) failing += 1
    return failing
  }

  #tellWatchers(row: number, sign: number): void {
    const { members, self } = this.#context
    const isAlive = (state: number) => state === NODE_STATE.alive
    for (const to of followers(members, row, WATCHERS_PER_MEMBER + SPARE_WATCHERS, isAlive))
      if (to !== self.row) this.#announcer.sendSuspicion(row, to, sign)
  }
}

function isAsked({ askedAt }: Case): boolean {
  return Number.isFinite(askedAt)
}
