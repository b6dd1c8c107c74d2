/**
 * Dials the seeds of a join: names are resolved, and each address gets a push/pull. See
 * `memberlist.Join`.
 *
 *     seed --(name)--> look-up --> addresses --> dial --> push/pull --> reached, or an error
 *
 * Ten addresses are dialled at once. An address that is silent for 300 ms no longer counts
 * among the ten, so ten dead addresses cost 300 ms instead of a whole timeout. When the first
 * member is reached, the other addresses get one more second. Then the join is answered, and
 * its open dials continue.
 *
 * A member that is busy with other joins is dialled again after a short wait. Several joins can run
 * at once; memberlist runs one after another, with one dial at a time.
 */

import type { Clock } from '../../actors/actor.ts'
import type { LocalNode } from '../../actors/local-node.ts'
import type { ResolvedAddress } from '../../actors/mail.ts'
import type { Refusal, SeedOutcome } from '../../errors/errors.ts'
import type { Settings } from '../../options/options.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import type { Random } from '../../util/random.ts'
import { formatAddress, literalOf, parseAddress } from '../../wire/address.ts'
import { isLoopback } from '../../wire/networks.ts'
import type { GossipEnvironment } from '../environment.ts'
import type { OldEventLimit } from '../events/old-events.ts'
import type { Outbox } from '../outbox.ts'
import type { PushPull } from '../push-pull/push-pull.ts'
import type { Findings, OldEvents, Overload } from '../streams/exchange.ts'
import { ABSENT, type PeerEntry } from '../table/own-entry.ts'
import { DnsLookups } from './dns-lookups.ts'

export interface DialerContext {
  settings: Pick<Settings, 'bindIp' | 'bindPort' | 'tcpTimeout' | 'requireNodeNames'>
  clock: Clock
  self: LocalNode
  random: Random
  outbox: Pick<Outbox, 'toDetector'>
}

export interface JoinRequest {
  /** `[name/]host[:port]` each. */
  seeds: readonly string[]
  oldEvents: OldEvents
  /**
   * The name of the member that a seed stands for. Another one at its address gets no state.
   * Undefined where anybody may answer.
   */
  memberAt?(seed: string): Uint8Array | undefined
  /**
   * Why an address is not dialled; empty where it is. Without this function all addresses
   * are dialled.
   */
  objection?(place: ResolvedAddress): string
  /**
   * Chooses the addresses to dial, once all names are resolved. Without it, each address is dialled
   * as soon as it is known.
   */
  choose?(places: readonly ResolvedAddress[]): readonly ResolvedAddress[]
  /** Called for each member that was reached, with its entry for this node. */
  reached?(place: ResolvedAddress, peerEntry: PeerEntry): void
  /** Called once, with the outcome of each seed until then. */
  done(outcomes: SeedOutcome[]): void
}

interface Dial {
  readonly place: ResolvedAddress
  /** The seeds that have this address. */
  readonly outcomes: SeedOutcome[]
  /**
   * Its number among the addresses of its seed. The first addresses of all seeds are dialled
   * before any second one.
   */
  readonly rank: number
  /** Number of its push/pull. */
  exchange: number
  startedAt: number
  /** When its member first was busy, or seemed to be; `Infinity` before. */
  busySince: number
  tries: number
  notBefore: number
  /** The name of the only member that may answer; undefined where anybody may. */
  member: Uint8Array | undefined
  /**
   * Whether the member answers our pings. Then it has our label, and closes connections
   * because it is busy.
   */
  isAnswering: boolean
  state: 'waiting' | 'open' | 'reached' | 'failed' | 'left-out'
}

interface Join {
  readonly ticket: number
  readonly request: JoinRequest
  readonly outcomes: SeedOutcome[]
  readonly errors: Map<SeedOutcome, string[]>
  /** By address and port: seeds with the same address share the dial. */
  readonly dials: Map<string, Dial>
  resolving: number
  firstContactAt: number
  isAnswered: boolean
}

/** Dials of one join at once, without those that have been silent for a while. */
const MAX_FRESH_DIALS = 10
/**
 * How long a dial counts among them. A live member answers within several round trips, even over
 * the longest distances.
 */
const FRESH_DIAL_MS = 300
/** Dials of one join at once in all, since each holds a socket. */
const MAX_OPEN_DIALS = 64
const OWN_ADDRESS = 'that is our own address'
const LEAVING = 'this member leaves the cluster'

/** Milliseconds for the other seeds after the first member was reached. */
const GRACE_MS = 1_000
/** Addresses of one join. More are left out, and their seeds say so. */
const MAX_ADDRESSES = 1_024

/** Port of a seed without one, where the system has chosen the port of this node. */
const DEFAULT_PORT = 7946
/**
 * Wait before a busy member is dialled again. It doubles each time. A random part spreads many
 * joins that were refused together.
 */
const MIN_RETRY_MS = 200
const MAX_RETRY_MS = 1_600
/**
 * How long a member that closes the connection without an answer is dialled again. It may be busy,
 * or have another label, which should be reported soon. A member that says it is busy, or answers a
 * ping meanwhile, is dialled again for the whole `tcpTimeout`.
 */
const SILENT_CLOSE_TIMEOUT_MS = 2_000
/**
 * Dials of such a member in any case. Where this process has little time, the whole patience may
 * pass before it sees that the first one was closed.
 */
const MIN_ATTEMPTS = 3
const ANY_NAME = new Uint8Array(0)
/** Pings of all joins that wait for an ack. Beyond it the oldest is forgotten. */
const MAX_PENDING_PINGS = 256

export class SeedDialer {
  readonly #context: DialerContext
  readonly #pushPull: Pick<PushPull, 'start' | 'startWith' | 'cancel'>
  readonly #events: Pick<OldEventLimit, 'setJoinIgnoringOld'>
  readonly #lookups: DnsLookups
  readonly #families: 'IPv4' | 'IPv6' | 'both'
  readonly #joins = new Set<Join>()
  readonly #isBoundToAll: boolean
  /**
   * Dials whose member was pinged. Their numbers count down, and those of join confirmations up.
   */
  readonly #pinged = new BoundedMap<number, Dial>(MAX_PENDING_PINGS)
  #lastPing = 0

  constructor(
    context: DialerContext,
    environment: Pick<GossipEnvironment, 'resolve'>,
    pushPull: Pick<PushPull, 'start' | 'startWith' | 'cancel'>,
    events: Pick<OldEventLimit, 'setJoinIgnoringOld'>,
  ) {
    const { bindIp } = context.settings
    this.#context = context
    this.#pushPull = pushPull
    this.#events = events
    this.#lookups = new DnsLookups(context, environment)
    this.#families = bindIp === '::' ? 'both' : bindIp.includes(':') ? 'IPv6' : 'IPv4'
    this.#isBoundToAll = bindIp === '::' || bindIp === '0.0.0.0'
  }

  /** Number of joins under way. */
  get size(): number {
    return this.#joins.size
  }

  /** Starts a join. `ticket` is its number for `cancel`, 0 for none. */
  start(ticket: number, request: JoinRequest): void {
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
      dials: new Map(),
      resolving: 0,
      firstContactAt: Number.POSITIVE_INFINITY,
      isAnswered: false,
    }
    this.#joins.add(join)
    this.#updateEvents()
    for (const outcome of outcomes) this.#locate(join, outcome)
    this.#advance(join)
  }

  /** Ends a join at once: open dials are dropped, and it is answered. */
  cancel(ticket: number): void {
    for (const join of this.#joins) {
      if (join.ticket !== ticket || ticket === 0) continue
      for (const dial of join.dials.values()) {
        if (dial.state === 'open') this.#pushPull.cancel(dial.exchange)
        if (dial.state === 'open' || dial.state === 'waiting') this.#fail(join, dial, 'the join was given up')
      }
      this.#answer(join)
      this.#remove(join)
    }
  }

  /**
   * This node leaves. Open dials of a `join()` may finish; those of the automatic rejoin
   * are dropped.
   */
  stop(): void {
    for (const join of this.#joins) {
      for (const dial of join.dials.values()) {
        const isDropped = dial.state === 'open' && join.ticket === 0
        if (isDropped) this.#pushPull.cancel(dial.exchange)
        if (isDropped || dial.state === 'waiting') this.#fail(join, dial, LEAVING)
      }
      this.#conclude(join)
    }
  }

  onResolved(lookup: number, places: readonly ResolvedAddress[], error: string): void {
    this.#lookups.onResolved(lookup, places, error)
  }

  /** The member of a dial has acknowledged the ping of this number. */
  onAck(number: number): void {
    const dial = this.#pinged.get(number)
    this.#pinged.delete(number)
    if (dial !== undefined) dial.isAnswering = true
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
   * Tells the user events whether a join that ignores old ones has reached no member yet. Later
   * states may bring new events, while a silent seed is still waited for.
   */
  #updateEvents(): void {
    const isIgnoring = [...this.#joins].some(
      ({ request, firstContactAt }) =>
        request.oldEvents === 'ignore' && firstContactAt === Number.POSITIVE_INFINITY,
    )
    this.#events.setJoinIgnoringOld(isIgnoring)
  }

  #nextAt(join: Join): number {
    const graceEndsAt = join.isAnswered ? Number.POSITIVE_INFINITY : join.firstContactAt + GRACE_MS
    const dials = [...join.dials.values()]
    const waiting = dials.filter(({ state }) => state === 'waiting')
    if (waiting.length === 0) return graceEndsAt
    const open = dials.filter(({ state }) => state === 'open')
    if (open.length >= MAX_OPEN_DIALS) return graceEndsAt
    const fresh = open.filter(({ startedAt }) => startedAt + FRESH_DIAL_MS > this.#now)
    if (fresh.length < MAX_FRESH_DIALS && this.#mayDial(join)) {
      const readyAt = Math.min(...waiting.map(({ notBefore }) => notBefore))
      return Math.min(graceEndsAt, Math.max(this.#now, readyAt))
    }
    return Math.min(graceEndsAt, ...fresh.map(({ startedAt }) => startedAt + FRESH_DIAL_MS))
  }

  /** Finds the addresses of a seed. */
  #locate(join: Join, outcome: SeedOutcome): void {
    const { settings, self } = this.#context
    const place = parseAddress(outcome.seed)
    if (place === undefined || place.port === 0) {
      note(join, outcome, 'not an address: expected [name/]host[:port]')
      return
    }
    if (settings.requireNodeNames && place.nodeName === '') {
      note(join, outcome, 'requireNodeNames is on: expected name/host[:port]')
      return
    }
    const port = place.port ?? (settings.bindPort === 0 ? DEFAULT_PORT : self.bindPort)
    if (place.ip !== '') {
      this.#add(join, outcome, { ip: place.ip, port })
      return
    }
    join.resolving += 1
    this.#lookups.start(place.host, (places, error) => {
      if (!this.#joins.has(join)) return
      join.resolving -= 1
      if (places.length === 0) note(join, outcome, error === '' ? 'the name has no address' : error)
      for (const found of places) {
        // An SRV record has a port, but a port in the seed comes first.
        const foundPort = found.port === 0 || place.port !== undefined ? port : found.port
        this.#add(join, outcome, { ip: literalOf(found.ip), port: foundPort })
      }
      this.#advance(join)
    })
  }

  #add(join: Join, outcome: SeedOutcome, place: ResolvedAddress): void {
    const text = formatAddress(place.ip, place.port)
    if (place.ip === '') return
    if (outcome.addresses.includes(text)) return
    outcome.addresses.push(text)
    const objection = this.#objection(place) || (join.request.objection?.(place) ?? '')
    const dial = join.dials.get(text)
    if (objection === OWN_ADDRESS) outcome.own = true
    if (objection !== '') note(join, outcome, `${text}: ${objection}`)
    else if (dial !== undefined) {
      dial.outcomes.push(outcome)
      if (dial.state === 'reached') outcome.reached = true
    } else if (join.dials.size >= MAX_ADDRESSES) note(join, outcome, `${text}: one address too many`)
    else
      join.dials.set(text, {
        place,
        outcomes: [outcome],
        rank: outcome.addresses.length,
        exchange: 0,
        startedAt: 0,
        busySince: Number.POSITIVE_INFINITY,
        tries: 0,
        notBefore: 0,
        member: undefined,
        isAnswering: false,
        state: 'waiting',
      })
  }

  /** Why an address must not be dialled; empty when it may. */
  #objection({ ip, port }: ResolvedAddress): string {
    if (this.#isOwnAddress(ip, port)) return OWN_ADDRESS
    if (this.#isLeaving) return LEAVING
    // TCP would reach the other family and UDP would not, so the member could be joined
    // but not probed.
    const family = ip.includes(':') ? 'IPv6' : 'IPv4'
    if (this.#families !== 'both' && this.#families !== family)
      return `we are bound to ${this.#families} only`
    return ''
  }

  #isOwnAddress(ip: string, port: number): boolean {
    const { self } = this.#context
    if (ip === self.ip && port === self.port) return true
    if (port !== self.bindPort) return false
    if (self.identity.boundIps?.includes(ip)) return true
    return this.#isBoundToAll && isLoopback(ip)
  }

  #advance(join: Join): void {
    this.#choose(join)
    const dials = [...join.dials.values()]
    const open = dials.filter(({ state }) => state === 'open')
    let fresh = open.filter(({ startedAt }) => startedAt + FRESH_DIAL_MS > this.#now).length
    let room = MAX_OPEN_DIALS - open.length
    for (const dial of dials.toSorted((a, b) => a.rank - b.rank)) {
      if (fresh >= MAX_FRESH_DIALS || room <= 0) break
      if (dial.state !== 'waiting' || dial.notBefore > this.#now || !this.#mayDial(join)) continue
      fresh += 1
      room -= 1
      this.#dial(join, dial)
    }
    this.#conclude(join)
  }

  #mayDial(join: Join): boolean {
    return join.request.choose === undefined || join.resolving === 0
  }

  /** Leaves out the addresses that the request does not choose, once all names are resolved. */
  #choose(join: Join): void {
    const { choose } = join.request
    const waiting = [...join.dials.values()].filter(({ state }) => state === 'waiting')
    if (choose === undefined || join.resolving > 0 || waiting.length === 0) return
    const chosen = new Set(choose(waiting.map(({ place }) => place)))
    for (const dial of waiting) if (!chosen.has(dial.place)) dial.state = 'left-out'
  }

  #dial(join: Join, dial: Dial): void {
    const { ip, port } = dial.place
    dial.state = 'open'
    dial.startedAt = this.#now
    dial.tries += 1
    const done = (error: string, { peerEntry = ABSENT, refusal, overload }: Findings) => {
      if (dial.state !== 'open') return
      if (error === '') this.#reach(join, dial, peerEntry)
      else if (overload === undefined || !this.#planRetry(dial, overload))
        this.#fail(join, dial, error, refusal === 'label' && dial.isAnswering ? 'busy' : refusal)
      this.#advance(join)
    }
    const exchange = { reason: 'join', oldEvents: join.request.oldEvents, done } as const
    const names = dial.outcomes.map(({ seed }) => join.request.memberAt?.(seed))
    dial.member = names.includes(undefined) ? undefined : names[0]
    dial.exchange =
      dial.member === undefined
        ? this.#pushPull.start(ip, port, exchange)
        : this.#pushPull.startWith(dial.member, ip, port, exchange)
  }

  #ping(dial: Dial): void {
    this.#lastPing -= 1
    this.#pinged.set(this.#lastPing, dial)
    const ping = { type: 'ping', number: this.#lastPing, name: ANY_NAME } as const
    this.#context.outbox.toDetector({ ...ping, ...dial.place })
  }

  /**
   * Plans another dial of a member that is busy, or may be. Returns false when its time is over.
   */
  #planRetry(dial: Dial, overload: Overload): boolean {
    const { settings, random } = this.#context
    const isBusy = overload === 'certain' || dial.isAnswering
    // A ping carries broadcasts, which are not for strangers.
    if (!isBusy && dial.member === undefined) this.#ping(dial)
    const patience = isBusy ? settings.tcpTimeout : Math.min(settings.tcpTimeout, SILENT_CLOSE_TIMEOUT_MS)
    dial.busySince = Math.min(dial.busySince, this.#now)
    const pause = Math.min(MIN_RETRY_MS * 2 ** (dial.tries - 1), MAX_RETRY_MS)
    const again = this.#now + pause * (0.5 + random.next() / 2)
    const isOver = again >= dial.busySince + patience && dial.tries >= MIN_ATTEMPTS
    if (this.#isLeaving || isOver) return false
    dial.state = 'waiting'
    dial.notBefore = again
    return true
  }

  #reach(join: Join, dial: Dial, peerEntry: PeerEntry): void {
    dial.state = 'reached'
    join.firstContactAt = Math.min(join.firstContactAt, this.#now)
    this.#updateEvents()
    for (const outcome of dial.outcomes) outcome.reached = true
    join.request.reached?.(dial.place, peerEntry)
  }

  #fail(join: Join, dial: Dial, error: string, refusal?: Refusal): void {
    dial.state = 'failed'
    const { ip, port } = dial.place
    const tries = dial.tries > 1 ? ` (${dial.tries} tries)` : ''
    for (const outcome of dial.outcomes) {
      note(join, outcome, `${formatAddress(ip, port)}: ${error}${tries}`)
      if (refusal !== undefined) outcome.refusal ??= refusal
    }
  }

  /**
   * Answers the join when nothing is under way any more, or when the time after the first
   * contact is over.
   */
  #conclude(join: Join): void {
    const isUnderWay =
      join.resolving > 0 ||
      [...join.dials.values()].some(({ state }) => state === 'waiting' || state === 'open')
    if (isUnderWay && this.#now < join.firstContactAt + GRACE_MS) return
    this.#answer(join)
    if (!isUnderWay) this.#remove(join)
  }

  #answer(join: Join): void {
    if (join.isAnswered) return
    join.isAnswered = true
    const outcomes = join.outcomes.map((outcome) => ({
      ...outcome,
      addresses: [...outcome.addresses],
      error: outcome.reached ? '' : (join.errors.get(outcome)?.join('; ') ?? 'no answer yet'),
    }))
    join.request.done(outcomes)
  }
}

function note(join: Join, outcome: SeedOutcome, error: string): void {
  const errors = join.errors.get(outcome)
  if (errors === undefined) join.errors.set(outcome, [error])
  else errors.push(error)
}
