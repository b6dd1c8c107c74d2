/**
 * Waits until a join is confirmed. A successful push/pull is not enough: the peer may reject this
 * member silently, have another member with its name, or be behind a firewall that blocks UDP. A
 * join is confirmed when UDP works and an existing member lists this one (see `join-result.ts`).
 *
 * Folkmoot members echo a newcomer's alive message immediately, and Serf agents gossip it within a
 * few intervals, so the evidence usually arrives by itself. Otherwise this member asks for it:
 *
 *     fraction of the timeout   0          0.3            0.5         0.75        1
 *                               reached    pings begin    push/pull   push/pull   result
 *
 * With the option `confirmedBy`, a confirmed join waits once more, for the members that match it.
 */
import type { Clock } from '../../mail/actor.ts'
import type { LocalNode } from '../../mail/local-node.ts'
import type { ResolvedAddress } from '../../mail/mail.ts'
import type { Settings } from '../../options/options.ts'
import type { TimerLag } from '../../util/timer-lag.ts'
import type { PushPull } from '../push-pull/push-pull.ts'
import type { Exchange, OldEvents, Reason } from '../streams/exchange.ts'
import type { MemberTable } from '../table/member-table.ts'
import { ABSENT, isListed, type PeerEntry } from '../table/own-entry.ts'
import type { RequiredMember } from './confirmed-by.ts'
import type { JoinPings } from './join-pings.ts'
import {
  isConfirmed,
  isNameTaken,
  type JoinEvidence,
  type JoinResult,
  nameTaken,
  type Peer,
  resultAfterTimeout,
} from './join-result.ts'

export interface ConfirmationContext {
  settings: Pick<Settings, 'probeInterval' | 'requireNodeNames' | 'confirmedBy'>
  clock: Clock
  timerLag: Pick<TimerLag, 'slackMs'>
  self: LocalNode
  members: Pick<MemberTable, 'aliveCount' | 'findAt' | 'name'>
}

export interface PendingJoin extends JoinEvidence {
  readonly ticket: number
  readonly oldEvents: OldEvents
  hasPushPullInFlight: boolean
  /** Whether the deadline was extended because it was noticed late. */
  isExtended: boolean
  pingAt: number
  pushPullAt: number
  deadlineAt: number
  /** A result that waits for `onResult`, which is set when dialing is over. */
  result: JoinResult | undefined
  onResult: ((result: JoinResult) => void) | undefined
}

const TIMEOUT_PROBE_INTERVALS = 2
const MIN_TIMEOUT_MS = 1_000
/**
 * The delay before the first ping, as a fraction of the timeout. An ack carries broadcasts, so an
 * earlier ping would make the peer spend transmissions on telling this member about its own join.
 */
const FIRST_PING_FRACTION = 0.3
/** Pings, or push/pulls with required members, within the timeout. */
const POLLS_PER_TIMEOUT = 8
/** The number of reached seeds that one join polls. Any of them can confirm it. */
const MAX_POLLED_SEEDS = 3

export class JoinConfirmation {
  readonly #context: ConfirmationContext
  readonly #pushPull: Pick<PushPull, 'start' | 'startWith'>
  readonly #pings: JoinPings
  readonly #requiredMembers: () => readonly RequiredMember[]
  readonly #joins = new Set<PendingJoin>()

  constructor(
    context: ConfirmationContext,
    pushPull: Pick<PushPull, 'start' | 'startWith'>,
    pings: JoinPings,
    requiredMembers: () => readonly RequiredMember[],
  ) {
    this.#context = context
    this.#pushPull = pushPull
    this.#pings = pings
    this.#requiredMembers = requiredMembers
  }

  get isWaiting(): boolean {
    return this.#joins.size > 0
  }

  /** Starts to collect evidence, before the first seed is dialed. */
  open(ticket: number, oldEvents: OldEvents): PendingJoin {
    const { members, self } = this.#context
    const isAlone = members.aliveCount <= 1 && !this.isWaiting
    if (!isAlone) this.#trustSeedsOnly()
    self.contestedBy = ''
    const join: PendingJoin = {
      ticket,
      oldEvents,
      scope: isAlone ? 'any' : 'seeds',
      peers: [],
      hasPacket: false,
      hasEcho: false,
      isListed: false,
      hasPushPullInFlight: false,
      isExtended: false,
      pingAt: Number.POSITIVE_INFINITY,
      pushPullAt: Number.POSITIVE_INFINITY,
      deadlineAt: Number.POSITIVE_INFINITY,
      result: undefined,
      onResult: undefined,
    }
    this.#joins.add(join)
    return join
  }

  /** The join has reached a seed, whose state has this entry for this member. */
  onReached(join: PendingJoin, address: ResolvedAddress, entry: PeerEntry): void {
    if (join.scope === 'required' || join.peers.length >= MAX_POLLED_SEEDS) return
    const { now } = this.#context.clock
    if (join.peers.length === 0) {
      join.deadlineAt = now + this.#timeoutMs
      join.pushPullAt = now + this.#timeoutMs / 2
    }
    addPeer(join, address, entry)
    const delay = join.scope === 'any' ? this.#timeoutMs * FIRST_PING_FRACTION : 0
    join.pingAt = Math.min(join.pingAt, now + delay)
    this.#advance(join)
  }

  /** Dialing is over. `onResult` is called as soon as the result is known, which may be now. */
  settle(join: PendingJoin, onResult: (result: JoinResult) => void): void {
    join.onResult = onResult
    if (join.result !== undefined) this.#conclude(join, join.result)
  }

  /** The join has reached no member. */
  drop(join: PendingJoin): void {
    this.#joins.delete(join)
  }

  cancel(ticket: number): void {
    for (const join of this.#joins)
      if (join.ticket === ticket && ticket !== 0 && join.onResult !== undefined)
        this.#conclude(join, { kind: 'unconfirmed', reason: 'silent', detail: 'the join was cancelled' })
  }

  /** A packet has arrived. `own`: it has this member's newest alive message, or a ping with its name. */
  onMessage(about: 'own' | 'other'): void {
    for (const join of this.#joins) {
      join.hasPacket = true
      if (about === 'own') join.hasEcho = true
      this.#advance(join)
    }
  }

  /** Another member has started a push/pull. One that joins this member says nothing about the seeds. */
  onServed(reason: Reason, entry: PeerEntry | undefined): void {
    if (reason === 'join') return this.#trustSeedsOnly()
    if (entry === undefined || !isListed(entry)) return
    for (const join of this.#joins) {
      join.isListed = true
      this.#advance(join)
    }
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const join of this.#joins) {
      if (join.result !== undefined) continue
      if (isNameTaken(join, this.#context.self)) return Number.NEGATIVE_INFINITY
      if (!join.hasPushPullInFlight) next = Math.min(next, join.pushPullAt)
      next = Math.min(next, join.pingAt, deadlineOf(join))
    }
    return next
  }

  wake(): void {
    for (const join of this.#joins) this.#advance(join)
  }

  #trustSeedsOnly(): void {
    for (const join of this.#joins) if (join.scope === 'any') join.scope = 'seeds'
  }

  #advance(join: PendingJoin): void {
    const { clock, self, settings } = this.#context
    const { now } = clock
    const hasBegun = join.deadlineAt < Number.POSITIVE_INFINITY
    if (join.result !== undefined || !hasBegun) return
    if (isNameTaken(join, self)) return this.#conclude(join, nameTaken(self, self.contestedBy))
    if (isConfirmed(join)) return this.#conclude(join, { kind: 'confirmed' })
    if (now >= join.pingAt) this.#ping(join)
    const isIdle = !join.hasPushPullInFlight && now < join.deadlineAt
    if (isIdle && now >= join.pushPullAt) this.#requestState(join)
    if (now < deadlineOf(join)) return
    if (!join.isExtended && now >= join.deadlineAt + this.#pollIntervalMs) this.#extend(join)
    else this.#conclude(join, resultAfterTimeout(join, self, settings.confirmedBy))
  }

  /** A member whose own timers run late waits longer, and asks less often. */
  get #timeoutMs(): number {
    const { settings, timerLag } = this.#context
    return Math.max(TIMEOUT_PROBE_INTERVALS * settings.probeInterval, MIN_TIMEOUT_MS) + 2 * timerLag.slackMs
  }

  get #pollIntervalMs(): number {
    return this.#timeoutMs / POLLS_PER_TIMEOUT
  }

  /** After a stall of this thread, a response may still be unread. So the peers are asked again. */
  #extend(join: PendingJoin): void {
    const { now } = this.#context.clock
    join.isExtended = true
    join.pingAt = now
    join.pushPullAt = now
    join.deadlineAt = now + this.#timeoutMs / 2
  }

  #ping(join: PendingJoin): void {
    const { clock, settings, members } = this.#context
    join.pingAt = clock.now + this.#pollIntervalMs
    for (const peer of join.peers) {
      if (peer.hasAcked || join.scope === 'required') continue
      const row = settings.requireNodeNames ? members.findAt(peer.address.ip, peer.address.port) : -1
      const name = row < 0 ? undefined : members.name(row).slice()
      this.#pings.send(peer.address, () => this.#onAck(join, peer), name)
    }
  }

  #onAck(join: PendingJoin, peer: Peer): void {
    peer.hasAcked = true
    // Only the seed's own state can confirm this join, so there is nothing else to wait for.
    const needsState = join.scope === 'seeds' && peer.states === 0 && peer.entry.state !== 'current'
    if (needsState) join.pushPullAt = this.#context.clock.now
    this.#advance(join)
  }

  /** Starts a push/pull with one peer after the other. */
  #requestState(join: PendingJoin): void {
    const { now } = this.#context.clock
    const halfTime = join.deadlineAt - this.#timeoutMs / 2
    if (join.scope === 'required') join.pushPullAt = now + this.#pollIntervalMs
    else join.pushPullAt = now < halfTime ? halfTime : now + this.#timeoutMs / 4
    const { peer, name } =
      join.scope === 'required' ? nextRequired(join, this.#requiredMembers()) : nextSeed(join)
    if (peer === undefined) return
    join.hasPushPullInFlight = true
    peer.pushPulls += 1
    const done: Exchange['done'] = (error, { peerEntry }) => {
      if (!join.peers.includes(peer)) return
      join.hasPushPullInFlight = false
      peer.error = error
      if (peerEntry !== undefined) {
        peer.entry = peerEntry
        peer.states += 1
      }
      this.#advance(join)
    }
    // The first push/pull has set the time before which events are ignored. A second one would
    // also ignore the events that were sent since.
    const oldEvents = join.oldEvents === 'ignore' ? 'unasked' : join.oldEvents
    const exchange: Exchange = { reason: 'sync', oldEvents, done }
    const { ip, port } = peer.address
    if (name === undefined) this.#pushPull.start(ip, port, exchange)
    else this.#pushPull.startWith(name, ip, port, exchange)
  }

  #conclude(join: PendingJoin, result: JoinResult): void {
    join.result = result
    if (join.onResult === undefined) return
    const hasOption = Object.keys(this.#context.settings.confirmedBy).length > 0
    if (result.kind === 'confirmed' && hasOption && join.scope !== 'required') return this.#require(join)
    this.drop(join)
    join.onResult(result)
  }

  /** Restarts the wait, for the members that match `confirmedBy`. */
  #require(join: PendingJoin): void {
    const { now } = this.#context.clock
    join.scope = 'required'
    join.peers = []
    join.result = undefined
    join.hasPushPullInFlight = false
    join.pingAt = Number.POSITIVE_INFINITY
    join.pushPullAt = now
    join.deadlineAt = now + this.#timeoutMs
    this.#advance(join)
  }
}

interface Target {
  readonly peer?: Peer
  /** If set, only the member with this name gets this member's state. */
  readonly name?: Uint8Array
}

/** The seed that was asked least often; among equals, one that has acknowledged a ping. */
function nextSeed({ peers }: PendingJoin): Target {
  const [peer] = peers.toSorted(
    (a, b) => a.pushPulls - b.pushPulls || Number(b.hasAcked) - Number(a.hasAcked),
  )
  return { peer }
}

/** The required member that was asked least often, if there is one. */
function nextRequired(join: PendingJoin, members: readonly RequiredMember[]): Target {
  const peerOf = ({ address: { ip, port } }: RequiredMember) =>
    join.peers.find(({ address }) => address.ip === ip && address.port === port)
  const [member] = members.toSorted((a, b) => (peerOf(a)?.pushPulls ?? 0) - (peerOf(b)?.pushPulls ?? 0))
  if (member === undefined) return {}
  return { peer: peerOf(member) ?? addPeer(join, member.address, ABSENT), name: member.name }
}

function addPeer(join: PendingJoin, address: ResolvedAddress, entry: PeerEntry): Peer {
  const peer = { address, entry, hasAcked: false, pushPulls: 0, states: 0, error: '' }
  join.peers.push(peer)
  return peer
}

/** Until a peer has returned a state, the join waits for the push/pull that is in flight. */
function deadlineOf({ deadlineAt, hasPushPullInFlight, peers }: PendingJoin): number {
  const isUndecided = hasPushPullInFlight && peers.every(({ states }) => states === 0)
  return isUndecided ? Number.POSITIVE_INFINITY : deadlineAt
}
