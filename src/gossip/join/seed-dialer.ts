/**
 * Dials the seeds of a join, as `memberlist.Join` does: names are resolved, and each address gets a
 * push/pull.
 *
 * Ten addresses are dialed concurrently. One that is silent for 300 ms no longer counts among them,
 * so ten dead addresses cost 300 ms instead of a timeout. After the first member was reached, the
 * others get one more second. Then the outcomes are reported, and open dials continue.
 *
 * From then on, an address at which a live member is listed gets no push/pull, since that member is in
 * the same cluster. If the application counts the seeds, the ack of a ping shows that it can be reached.
 *
 * A busy member is dialed again, with backoff. Joins run concurrently; memberlist runs one join and
 * one dial at a time.
 */

import type { SeedOutcome } from '../../errors/joins.ts'
import { isDefinite, type SeedRefusal, weightOf } from '../../mail/join-refusals.ts'
import type { LocalNode } from '../../mail/local-node.ts'
import type { ResolvedAddress } from '../../mail/mail.ts'
import type { Settings } from '../../options/options.ts'
import { formatAddress, literalOf, parseAddress } from '../../wire/address.ts'
import { isLoopback } from '../../wire/networks.ts'
import type { GossipEnvironment } from '../environment.ts'
import type { OldEventLimit } from '../events/old-events.ts'
import type { PushPull } from '../push-pull/push-pull.ts'
import { type Findings, type OldEvents, OTHER_PROTOCOL_MESSAGE, type Overload } from '../streams/exchange.ts'
import type { MemberTable } from '../table/member-table.ts'
import { ABSENT, type PeerEntry } from '../table/own-entry.ts'
import { DnsLookups } from './dns-lookups.ts'
import type { JoinPings } from './join-pings.ts'
import { withoutLiveMember } from './live-addresses.ts'
import type { PortCheck } from './port-check.ts'
import { type RetryContext, RetrySchedule } from './retry-schedule.ts'

export interface DialerContext extends RetryContext {
  readonly settings: Pick<Settings, 'bindIp' | 'bindPort' | 'tcpTimeout' | 'requireNodeNames'>
  readonly self: LocalNode
  readonly members: MemberTable
}

export interface JoinRequest {
  /** Each is `[name/]host[:port]`. */
  seeds: readonly string[]
  oldEvents: OldEvents
  /** Whether the application gets the outcome of each seed. */
  countsSeeds?: boolean
  /** The only member that may get this member's state at a seed. Undefined if any member may. */
  expectedName?(seed: string, address: ResolvedAddress): Uint8Array | undefined
  /** Called after each push/pull with an expected name, whatever its result. */
  askedForName?(seed: string, address: ResolvedAddress, name: Uint8Array, findings: Findings): void
  /** Why an address must not be dialed, or an empty string. */
  skipReason?(seed: string, address: ResolvedAddress): string
  /**
   * Selects the addresses to dial, once all names are resolved. Without it, each address is dialed
   * as soon as it is known.
   */
  select?(addresses: readonly ResolvedAddress[]): readonly ResolvedAddress[]
  /** Called for each member that was reached, with its entry for this member. */
  reached?(address: ResolvedAddress, peerEntry: PeerEntry): void
  /** Called for each dial that has failed, also after `done`. */
  failed?(seed: string, address: ResolvedAddress): void
  /** Called once, with the outcome of each seed so far. */
  done(outcomes: SeedOutcome[], undialed: UndialedSeeds): void
}

/** The seeds that had no address to dial. */
export interface UndialedSeeds {
  /** All their addresses are this member's own. */
  readonly own: ReadonlySet<string>
  /** The options of this member rule them out. Each has the reason and its remedy. */
  readonly unusable: ReadonlyMap<string, string>
}

/** A join in progress. */
export interface JoinProgress {
  outcomes(): SeedOutcome[]
  /** Whether a member has responded, and the join is still trying to get its state. */
  hasBusyMember(): boolean
}

interface Dial {
  readonly address: ResolvedAddress
  /** The seeds that have this address. */
  readonly outcomes: SeedOutcome[]
  /** The position among its seed's addresses. All first addresses are dialed before any second one. */
  readonly rank: number
  readonly schedule: RetrySchedule
  pushPullId: number
  startedAt: number
  /** When the member first seemed to be busy; `Infinity` until then. */
  busySince: number
  attempts: number
  expectedName: Uint8Array | undefined
  /** Whether the latest attempt has connected, and sends this member's state. */
  hasSent: boolean
  /** A member that acknowledges pings has the same label, so it closes connections because it is busy. */
  hasAcked: boolean
  /** The port has closed the connection without a response, and has responded to a check in another protocol. */
  isOtherProtocol: boolean
  /** The member has reported that it is busy. */
  isBusy: boolean
  /** The member has refused the join, for a reason that a retry does not change. */
  hasRefused: boolean
  /** A live member is listed at the address. `pinged`: it gets a push/pull after all if no ack comes. */
  member: 'unknown' | 'live' | 'pinged'
  state: 'queued' | 'open' | 'reached' | 'failed' | 'skipped'
}

interface Join {
  readonly ticket: number
  readonly request: JoinRequest
  readonly outcomes: SeedOutcome[]
  readonly errors: Map<SeedOutcome, string[]>
  /** Why each address of a seed is not dialed; an empty string if it is. */
  readonly skipReasons: Map<SeedOutcome, string[]>
  /** By `ip:port`. Seeds with the same address share a dial. */
  readonly dials: Map<string, Dial>
  /** The number of DNS lookups in flight. */
  resolving: number
  firstReachedAt: number
  /** Whether `request.done` was called. */
  isDone: boolean
}

/** Concurrent dials of one join that are younger than `FRESH_DIAL_MS`. */
const MAX_FRESH_DIALS = 10
/** A live member responds within this time, even across continents. */
const FRESH_DIAL_MS = 300
/** All concurrent dials of one join, each of which holds a socket. */
const MAX_OPEN_DIALS = 64
/** The time for the other seeds after the first member was reached. */
export const SEED_GRACE_MS = 1_000
/** Addresses of one join. Further ones are skipped, with an error in their seed's outcome. */
const MAX_ADDRESSES = 1_024
/** The port of a seed without one, if the system has chosen this member's port. */
const DEFAULT_PORT = 7946
const MIN_RETRY_MS = 200
const MAX_RETRY_MS = 1_600
/**
 * How long a member that closes the connection without a response is retried. It may be busy, or
 * have another label, which should be reported soon. A member that reports that it is busy, or
 * acknowledges a ping, is retried for the whole `tcpTimeout`.
 */
const SILENT_CLOSE_TIMEOUT_MS = 2_000
/** On an overloaded host, the whole timeout can pass during the first attempt. */
const MIN_ATTEMPTS = 3

const OWN_ADDRESS = 'that is our own address'
const NAME_REQUIRED = 'requireNodeNames is on: expected name/host[:port]'
const LEAVING = 'this member leaves the cluster'

export class SeedDialer {
  readonly #context: DialerContext
  readonly #pushPull: Pick<PushPull, 'start' | 'startWith' | 'cancel'>
  readonly #events: Pick<OldEventLimit, 'setJoinIgnoringOld'>
  readonly #lookups: DnsLookups
  readonly #families: 'IPv4' | 'IPv6' | 'both'
  readonly #joins = new Set<Join>()
  readonly #isBoundToAll: boolean
  readonly #pings: JoinPings
  readonly #checkPort: PortCheck

  constructor(
    context: DialerContext,
    environment: Pick<GossipEnvironment, 'resolve'>,
    pushPull: Pick<PushPull, 'start' | 'startWith' | 'cancel'>,
    events: Pick<OldEventLimit, 'setJoinIgnoringOld'>,
    pings: JoinPings,
    checkPort: PortCheck,
  ) {
    const { bindIp } = context.settings
    this.#context = context
    this.#pushPull = pushPull
    this.#events = events
    this.#pings = pings
    this.#checkPort = checkPort
    this.#lookups = new DnsLookups(context, environment)
    this.#families = bindIp === '::' ? 'both' : bindIp.includes(':') ? 'IPv6' : 'IPv4'
    this.#isBoundToAll = bindIp === '::' || bindIp === '0.0.0.0'
  }

  /** The number of joins in progress. */
  get size(): number {
    return this.#joins.size
  }

  /** Whether a seed has this member's state, and its response is not merged yet. */
  get awaitsResponse(): boolean {
    return [...this.#joins].some(({ dials }) =>
      [...dials.values()].some(({ state, hasSent }) => state === 'open' && hasSent),
    )
  }

  /** Starts a join. `ticket` identifies it for `cancel`; 0 if it cannot be canceled. */
  start(ticket: number, request: JoinRequest): JoinProgress {
    const outcomes: SeedOutcome[] = request.seeds.map((seed) => ({
      seed,
      addresses: [],
      reached: false,
      own: false,
      error: '',
    }))
    const join: Join = {
      ticket,
      request,
      outcomes,
      errors: new Map(),
      skipReasons: new Map(outcomes.map((outcome) => [outcome, []])),
      dials: new Map(),
      resolving: 0,
      firstReachedAt: Number.POSITIVE_INFINITY,
      isDone: false,
    }
    this.#joins.add(join)
    this.#updateEvents()
    for (const outcome of outcomes) this.#resolve(join, outcome)
    this.#advance(join)
    return {
      outcomes: () => outcomesOf(join),
      hasBusyMember: () =>
        [...join.dials.values()].some(
          ({ state, hasAcked, isBusy }) => (hasAcked || isBusy) && (state === 'queued' || state === 'open'),
        ),
    }
  }

  /** Aborts the dials of a join, and reports its outcomes. */
  cancel(ticket: number): void {
    for (const join of this.#joins) {
      if (join.ticket !== ticket || ticket === 0) continue
      for (const dial of join.dials.values()) {
        if (dial.state === 'open') this.#pushPull.cancel(dial.pushPullId)
        if (dial.state === 'open' || dial.state === 'queued') this.#fail(join, dial, 'the join was cancelled')
      }
      this.#report(join)
      this.#remove(join)
    }
  }

  /**
   * This member leaves. Open dials of a `join()` may finish; those of a rejoin are aborted.
   */
  stop(): void {
    for (const join of this.#joins) {
      for (const dial of join.dials.values()) {
        const isDropped = dial.state === 'open' && join.ticket === 0
        if (isDropped) this.#pushPull.cancel(dial.pushPullId)
        if (isDropped || dial.state === 'queued') this.#fail(join, dial, LEAVING)
      }
      this.#conclude(join)
    }
  }

  onResolved(lookup: number, addresses: readonly ResolvedAddress[], error: string, code?: string): void {
    this.#lookups.onResolved(lookup, addresses, error, code)
  }

  get wakeAt(): number {
    let next = this.#lookups.wakeAt
    for (const join of this.#joins) next = Math.min(next, this.#nextAt(join))
    return next
  }

  wake(): void {
    this.#lookups.wake()
    for (const join of this.#joins) this.#advance(join)
  }

  get #now(): number {
    return this.#context.clock.now
  }

  get #isLeaving(): boolean {
    return this.#context.self.phase !== 'alive'
  }

  #remove(join: Join): void {
    this.#joins.delete(join)
    this.#updateEvents()
  }

  /**
   * Old user events are ignored only until the join has reached a member. Later states may bring
   * new events while a silent seed is still being dialed.
   */
  #updateEvents(): void {
    const isIgnoring = [...this.#joins].some(
      ({ request, firstReachedAt }) =>
        request.oldEvents === 'ignore' && firstReachedAt === Number.POSITIVE_INFINITY,
    )
    this.#events.setJoinIgnoringOld(isIgnoring)
  }

  #nextAt(join: Join): number {
    const graceEndsAt = join.isDone ? Number.POSITIVE_INFINITY : join.firstReachedAt + SEED_GRACE_MS
    const dials = [...join.dials.values()]
    const queued = dials.filter(({ state }) => state === 'queued')
    if (queued.length === 0) return graceEndsAt
    const open = dials.filter(({ state }) => state === 'open')
    if (open.length >= MAX_OPEN_DIALS) return graceEndsAt
    const fresh = dials.filter((dial) => this.#isFresh(dial))
    if (fresh.length < MAX_FRESH_DIALS && this.#mayDial(join)) {
      const readyAt = Math.min(...queued.map(({ schedule }) => schedule.dueAt))
      return Math.min(graceEndsAt, Math.max(this.#now, readyAt))
    }
    return Math.min(graceEndsAt, ...fresh.map(({ startedAt }) => startedAt + FRESH_DIAL_MS))
  }

  #isFresh({ state, member, startedAt }: Dial): boolean {
    const isInFlight = state === 'open' || (state === 'queued' && member === 'pinged')
    return isInFlight && startedAt + FRESH_DIAL_MS > this.#now
  }

  /** Finds the addresses of a seed. */
  #resolve(join: Join, outcome: SeedOutcome): void {
    const { settings, self } = this.#context
    const seed = parseAddress(outcome.seed)
    if (seed === undefined || seed.port === 0) {
      addError(join, outcome, 'not an address: expected [name/]host[:port]')
      return
    }
    if (settings.requireNodeNames && seed.nodeName === '') {
      addError(join, outcome, NAME_REQUIRED)
      join.skipReasons.get(outcome)?.push(NAME_REQUIRED)
      return
    }
    const port = seed.port ?? (settings.bindPort === 0 ? DEFAULT_PORT : self.bindPort)
    if (seed.ip !== '') {
      this.#add(join, outcome, { ip: seed.ip, port })
      return
    }
    join.resolving += 1
    this.#lookups.start(seed.host, (addresses, error, code) => {
      if (!this.#joins.has(join)) return
      join.resolving -= 1
      if (code !== undefined) outcome.dnsCode = code
      if (addresses.length === 0) addError(join, outcome, error === '' ? 'the name has no address' : error)
      // Each attempt takes another part of a long list, since its first addresses may all be stale.
      const first = addresses.length > MAX_ADDRESSES ? this.#context.random.below(addresses.length) : 0
      for (const found of [...addresses.slice(first), ...addresses.slice(0, first)].slice(0, MAX_ADDRESSES)) {
        // An SRV record has a port, but a port in the seed comes first.
        const foundPort = found.port === 0 || seed.port !== undefined ? port : found.port
        this.#add(join, outcome, { ip: literalOf(found.ip), port: foundPort })
      }
      this.#findLiveMembers(join)
      this.#advance(join)
    })
  }

  #add(join: Join, outcome: SeedOutcome, address: ResolvedAddress): void {
    const text = formatAddress(address.ip, address.port)
    if (address.ip === '') return
    if (outcome.addresses.includes(text)) return
    outcome.addresses.push(text)
    const skipReason = this.#skipReason(address) || (join.request.skipReason?.(outcome.seed, address) ?? '')
    const dial = join.dials.get(text)
    join.skipReasons.get(outcome)?.push(skipReason)
    if (skipReason === OWN_ADDRESS) outcome.own = true
    if (skipReason !== '') addError(join, outcome, `${text}: ${skipReason}`)
    else if (dial !== undefined) {
      dial.outcomes.push(outcome)
      if (dial.state === 'reached') outcome.reached = true
    } else if (join.dials.size >= MAX_ADDRESSES) addError(join, outcome, `${text}: too many addresses`)
    else join.dials.set(text, this.#newDial(address, outcome))
  }

  #newDial(address: ResolvedAddress, outcome: SeedOutcome): Dial {
    const schedule = new RetrySchedule(this.#context, MIN_RETRY_MS, MAX_RETRY_MS)
    schedule.retryAfter(0)
    return {
      address,
      outcomes: [outcome],
      rank: outcome.addresses.length,
      schedule,
      pushPullId: 0,
      startedAt: 0,
      busySince: Number.POSITIVE_INFINITY,
      attempts: 0,
      expectedName: undefined,
      hasSent: false,
      hasAcked: false,
      isOtherProtocol: false,
      isBusy: false,
      hasRefused: false,
      member: 'unknown',
      state: 'queued',
    }
  }

  /** Why an address must not be dialed, or an empty string. */
  #skipReason({ ip, port }: ResolvedAddress): string {
    if (this.#isOwnAddress(ip, port)) return OWN_ADDRESS
    if (this.#isLeaving) return LEAVING
    // TCP would reach the other family and UDP would not, so the member could be joined
    // but not probed.
    const family = ip.includes(':') ? 'IPv6' : 'IPv4'
    return this.#families === 'both' || this.#families === family ? '' : this.#otherFamily
  }

  get #otherFamily(): string {
    return `we are bound to ${this.#families} only: bind to [::]:${this.#context.self.bindPort} for IPv4 and IPv6`
  }

  #isOwnAddress(ip: string, port: number): boolean {
    const { self } = this.#context
    if (ip === self.ip && port === self.port) return true
    if (port !== self.bindPort) return false
    if (self.identity.boundIps?.includes(ip)) return true
    return this.#isBoundToAll && isLoopback(ip)
  }

  #advance(join: Join): void {
    this.#select(join)
    const dials = [...join.dials.values()]
    for (const dial of dials) if (isNeedless(join, dial)) dial.state = 'skipped'
    let fresh = dials.filter((dial) => this.#isFresh(dial)).length
    let room = MAX_OPEN_DIALS - dials.filter(({ state }) => state === 'open').length
    for (const dial of dials.toSorted((a, b) => a.rank - b.rank)) {
      if (fresh >= MAX_FRESH_DIALS || room <= 0) break
      if (dial.state !== 'queued' || !dial.schedule.isDue || !this.#mayDial(join)) continue
      fresh += 1
      room -= 1
      if (dial.member === 'live') this.#ping(join, dial)
      else this.#dial(join, dial)
    }
    this.#conclude(join)
  }

  #mayDial(join: Join): boolean {
    return join.request.select === undefined || join.resolving === 0
  }

  /** Skips the addresses that the request does not select, once all names are resolved. */
  #select(join: Join): void {
    const { select } = join.request
    const queued = [...join.dials.values()].filter(({ state }) => state === 'queued')
    if (select === undefined || join.resolving > 0 || queued.length === 0) return
    const selected = new Set(select(queued.map(({ address }) => address)))
    for (const dial of queued) if (!selected.has(dial.address)) dial.state = 'skipped'
  }

  #findLiveMembers(join: Join): void {
    if (join.firstReachedAt === Number.POSITIVE_INFINITY) return
    const dials = [...join.dials.values()].filter(
      ({ state, member }) => state === 'queued' && member === 'unknown',
    )
    if (dials.length === 0) return
    const unknown = new Set(
      withoutLiveMember(
        this.#context.members,
        dials.map(({ address }) => address),
      ),
    )
    for (const dial of dials) if (!unknown.has(dial.address)) dial.member = 'live'
  }

  #ping(join: Join, dial: Dial): void {
    dial.member = 'pinged'
    dial.startedAt = this.#now
    dial.schedule.retryAfter(FRESH_DIAL_MS)
    this.#pings.send(dial.address, () => {
      if (dial.state !== 'queued') return
      dial.state = 'reached'
      for (const outcome of dial.outcomes) outcome.reached = true
      this.#advance(join)
    })
  }

  #dial(join: Join, dial: Dial): void {
    const { ip, port } = dial.address
    dial.state = 'open'
    dial.startedAt = this.#now
    dial.attempts += 1
    dial.hasSent = false
    const onSend = () => {
      dial.hasSent = true
    }
    const done = (error: string, findings: Findings) => {
      if (dial.state !== 'open') return
      const { peerEntry = ABSENT, refusal, overload, isNameUnanswered } = findings
      if (dial.expectedName !== undefined)
        join.request.askedForName?.(dial.outcomes[0].seed, dial.address, dial.expectedName, findings)
      if (error === '') this.#reach(join, dial, peerEntry)
      else if (findings.isOtherProtocol)
        this.#fail(join, dial, error, { refusal: 'other', otherProtocol: 'answered' })
      else if (dial.isOtherProtocol)
        this.#fail(join, dial, OTHER_PROTOCOL_MESSAGE, { refusal: 'other', otherProtocol: 'silent' })
      // A Serf agent logs each ping for another name, and the next rejoin asks again anyway.
      else if (overload === undefined || isNameUnanswered || !this.#scheduleRetry(dial, overload))
        this.#fail(
          join,
          dial,
          error,
          refusal && { refusal: refusal === 'label' && dial.hasAcked ? 'busy' : refusal },
        )
      this.#advance(join)
    }
    const exchange = { reason: 'join', oldEvents: join.request.oldEvents, onSend, done } as const
    const names = dial.outcomes.map(({ seed }) => join.request.expectedName?.(seed, dial.address))
    dial.expectedName = names.includes(undefined) ? undefined : names[0]
    dial.pushPullId =
      dial.expectedName === undefined
        ? this.#pushPull.start(ip, port, exchange)
        : this.#pushPull.startWith(dial.expectedName, ip, port, exchange)
  }

  /** Schedules another dial of a member that may be busy. Returns false if its time is up. */
  #scheduleRetry(dial: Dial, overload: Overload): boolean {
    const { tcpTimeout } = this.#context.settings
    const isBusy = overload === 'certain' || dial.hasAcked
    dial.isBusy = isBusy
    // A ping carries broadcasts, which only the expected member may get.
    if (!isBusy && dial.expectedName === undefined) this.#examine(dial)
    const timeout = isBusy ? tcpTimeout : Math.min(tcpTimeout, SILENT_CLOSE_TIMEOUT_MS)
    dial.busySince = Math.min(dial.busySince, this.#now)
    dial.schedule.backOff()
    const isTimedOut = dial.schedule.dueAt >= dial.busySince + timeout && dial.attempts >= MIN_ATTEMPTS
    if (this.#isLeaving || isTimedOut) return false
    dial.state = 'queued'
    return true
  }

  /** Looks for the reason why a seed closes connections without a response. */
  #examine(dial: Dial): void {
    this.#pings.send(dial.address, () => {
      dial.hasAcked = true
    })
    // A busy member has had time to acknowledge the first ping, and another attempt follows.
    if (dial.attempts !== MIN_ATTEMPTS - 1) return
    const isWanted = () => !dial.hasAcked && (dial.state === 'queued' || dial.state === 'open')
    this.#checkPort(dial.address, isWanted, () => {
      dial.isOtherProtocol = true
    })
  }

  #reach(join: Join, dial: Dial, peerEntry: PeerEntry): void {
    dial.state = 'reached'
    join.firstReachedAt = Math.min(join.firstReachedAt, this.#now)
    this.#updateEvents()
    for (const outcome of dial.outcomes) outcome.reached = true
    join.request.reached?.(dial.address, peerEntry)
    this.#findLiveMembers(join)
  }

  #fail(join: Join, dial: Dial, error: string, refusal: SeedRefusal = {}): void {
    dial.state = 'failed'
    dial.hasRefused = isDefinite(refusal)
    join.request.failed?.(dial.outcomes[0].seed, dial.address)
    const { ip, port } = dial.address
    const tries = dial.attempts > 1 ? ` (${dial.attempts} tries)` : ''
    for (const outcome of dial.outcomes) {
      addError(join, outcome, `${formatAddress(ip, port)}: ${error}${tries}`)
      if (weightOf(refusal) <= weightOf(outcome)) continue
      delete outcome.otherProtocol
      Object.assign(outcome, refusal)
    }
  }

  /** Reports the outcomes when all dials have ended, or when the grace period is over. */
  #conclude(join: Join): void {
    const isPending =
      join.resolving > 0 ||
      [...join.dials.values()].some(({ state }) => state === 'queued' || state === 'open')
    if (isPending && this.#now < join.firstReachedAt + SEED_GRACE_MS) return
    this.#report(join)
    if (!isPending) this.#remove(join)
  }

  #report(join: Join): void {
    if (join.isDone) return
    join.isDone = true
    join.request.done(outcomesOf(join), this.#undialed(join))
  }

  #undialed({ skipReasons }: Join): UndialedSeeds {
    const own = new Set<string>()
    const unusable = new Map<string, string>()
    for (const [{ seed }, reasons] of skipReasons) {
      if (reasons.length === 0) continue
      const others = reasons.filter((reason) => reason !== OWN_ADDRESS)
      if (others.length === 0) own.add(seed)
      else if (others.every((reason) => reason === NAME_REQUIRED || reason === this.#otherFamily))
        unusable.set(seed, others[0])
    }
    return { own, unusable }
  }
}

/** Whether a dial could neither bring new members nor change the result of its join. */
function isNeedless({ request, isDone }: Join, { state, member, outcomes }: Dial): boolean {
  if (state !== 'queued' || member === 'unknown') return false
  return !request.countsSeeds || isDone || outcomes.every(({ reached }) => reached)
}

function outcomesOf({ outcomes, errors, dials }: Join): SeedOutcome[] {
  const unrefused = new Set([...dials.values()].flatMap((dial) => (dial.hasRefused ? [] : dial.outcomes)))
  return outcomes.map((outcome) => ({
    ...outcome,
    ...(isDefinite(outcome) && unrefused.has(outcome) && { isPartlyRefused: true }),
    addresses: [...outcome.addresses],
    error: outcome.reached ? '' : (errors.get(outcome)?.join('; ') ?? 'no answer yet'),
  }))
}

function addError(join: Join, outcome: SeedOutcome, error: string): void {
  const errors = join.errors.get(outcome)
  if (errors === undefined) join.errors.set(outcome, [error])
  else errors.push(error)
}
