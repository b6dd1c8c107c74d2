/**
 * Finds out whether a join was successful. A push/pull alone does not show it: the peer may refuse
 * this node silently, have another member of its name, or be behind a firewall that stops UDP. A
 * join is confirmed when a member that was there before is seen to have this node in its table:
 *
 *     reached --> ping --> ack                                   UDP works in both directions
 *             '-> an alive message of this node comes back, or
 *                 a ping that names it                           confirmed (if this node was alone before)
 *             '-> a later push/pull with that member has this
 *                 node in its state, and the member sent an ack  confirmed
 *
 * The later push/pull runs after a half and after three quarters of the timeout. After the whole
 * timeout, two probe intervals, the join is refused if the peer's state is clear about it, and
 * unconfirmed otherwise.
 *
 * Folkmoot members send a new member its own entry at once, and Serf agents gossip it within a few
 * ticks. So this usually takes less than a probe interval.
 */

import type { Clock } from '../../actors/actor.ts'
import type { LocalNode } from '../../actors/local-node.ts'
import type { ResolvedAddress } from '../../actors/mail.ts'
import type { Doubt, Refusal } from '../../errors/errors.ts'
import type { Settings } from '../../options/options.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { formatAddress } from '../../wire/address.ts'
import type { Outbox } from '../outbox.ts'
import type { PushPull } from '../push-pull/push-pull.ts'
import type { Exchange, OldEvents } from '../streams/exchange.ts'
import type { MemberTable } from '../table/member-table.ts'
import type { PeerEntry } from '../table/own-entry.ts'

export interface ConfirmationContext {
  settings: Pick<Settings, 'probeInterval' | 'requireNodeNames'>
  clock: Clock
  self: LocalNode
  members: Pick<MemberTable, 'aliveCount' | 'findAt' | 'name'>
  outbox: Pick<Outbox, 'toDetector'>
}

export type JoinResult =
  | { kind: 'confirmed' }
  | { kind: 'refused'; reason: Refusal; detail: string }
  | { kind: 'unconfirmed'; reason: Doubt; detail: string }

/** A member that the join has reached. */
interface Reached {
  readonly place: ResolvedAddress
  isAcked: boolean
  /** How its newest state shows this node. */
  peerEntry: PeerEntry
  /** Number of its states after the first one. */
  laterStates: number
  error: string
}

/** A join that waits for its confirmation. */
export interface Waiting {
  readonly ticket: number
  readonly oldEvents: OldEvents
  /**
   * Whose messages prove the join: those of any member, or only those of members that the
   * join has reached.
   */
  proof: 'any member' | 'reached members'
  readonly reached: Reached[]
  /** A packet has arrived. */
  isHeard: boolean
  /** An alive message of this node has come back, or a ping that names it. */
  isEchoed: boolean
  /** A push/pull that a peer started has this node in its state. */
  isListed: boolean
  isExchanging: boolean
  /** Whether it has got more time because the timeout was noticed late. */
  isExtended: boolean
  pingAt: number
  exchangeAt: number
  dueAt: number
  result: JoinResult | undefined
  onResult: ((result: JoinResult) => void) | undefined
}

/**
 * The timeout in probe intervals, and the least in milliseconds, for configurations with very
 * short probe intervals.
 */
const TIMEOUT_INTERVALS = 2
const MIN_TIMEOUT_MS = 1_000
/**
 * Delay before the first ping, as a fraction of the timeout. An ack carries broadcasts, and each
 * broadcast is sent only a few times. If this node pinged at once, the peer would use up sends by
 * telling it about its own join.
 */
const FIRST_PING_FRACTION = 0.3
/** Pings within the timeout, until one is acknowledged. */
const PINGS_PER_TIMEOUT = 8
/** Members that one join pings. Any of them can confirm it. */
const MAX_PINGED_MEMBERS = 3
/** Pings of all joins that wait for an ack. */
const MAX_PENDING_PINGS = 256
const ANY_NAME = new Uint8Array(0)

export class JoinConfirmation {
  readonly #context: ConfirmationContext
  readonly #pushPull: Pick<PushPull, 'start'>
  readonly #timeout: number
  readonly #waiting = new Set<Waiting>()
  readonly #pinged = new BoundedMap<number, { waiting: Waiting; reached: Reached }>(MAX_PENDING_PINGS)
  #lastNumber = 0

  constructor(context: ConfirmationContext, pushPull: Pick<PushPull, 'start'>) {
    this.#context = context
    this.#pushPull = pushPull
    this.#timeout = confirmationTimeout(context.settings.probeInterval)
  }

  /** Whether a join waits, so that messages matter. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /** A join begins. */
  open(ticket: number, oldEvents: OldEvents): Waiting {
    const { members, self } = this.#context
    const isAlone = members.aliveCount <= 1 && !this.isWaiting
    if (!isAlone) this.#trustReachedOnly()
    self.contestedBy = ''
    const waiting: Waiting = {
      ticket,
      oldEvents,
      proof: isAlone ? 'any member' : 'reached members',
      reached: [],
      isHeard: false,
      isEchoed: false,
      isListed: false,
      isExchanging: false,
      isExtended: false,
      pingAt: Number.POSITIVE_INFINITY,
      exchangeAt: Number.POSITIVE_INFINITY,
      dueAt: Number.POSITIVE_INFINITY,
      result: undefined,
      onResult: undefined,
    }
    this.#waiting.add(waiting)
    return waiting
  }

  /** The join has reached a member, whose state shows this node so. */
  onReached(waiting: Waiting, place: ResolvedAddress, peerEntry: PeerEntry): void {
    if (waiting.reached.length >= MAX_PINGED_MEMBERS || !this.#waiting.has(waiting)) return
    const { now } = this.#context.clock
    waiting.reached.push({ place, isAcked: false, peerEntry, laterStates: 0, error: '' })
    if (waiting.dueAt === Number.POSITIVE_INFINITY) {
      waiting.dueAt = now + this.#timeout
      waiting.exchangeAt = now + this.#timeout / 2
    }
    const pause = waiting.proof === 'any member' ? this.#timeout * FIRST_PING_FRACTION : 0
    waiting.pingAt = Math.min(waiting.pingAt, now + pause)
    this.#advance(waiting)
  }

  /** `onResult` is called now, or as soon as the result is known. */
  settle(waiting: Waiting, onResult: (result: JoinResult) => void): void {
    waiting.onResult = onResult
    if (waiting.result !== undefined) this.#conclude(waiting, waiting.result)
  }

  /** The join has reached no member. */
  drop(waiting: Waiting): void {
    this.#waiting.delete(waiting)
    for (const [number, pinged] of this.#pinged) if (pinged.waiting === waiting) this.#pinged.delete(number)
  }

  /** The application has cancelled the join. */
  cancel(ticket: number): void {
    for (const waiting of this.#waiting)
      if (waiting.ticket === ticket && ticket !== 0 && waiting.onResult !== undefined)
        this.#conclude(waiting, { kind: 'unconfirmed', reason: 'silent', detail: 'the join was given up' })
  }

  /**
   * A message has arrived in a packet. `own`: it is the newest alive message of this node, or
   * a ping that names it.
   */
  onMessage(what: 'own' | 'other'): void {
    for (const waiting of this.#waiting) {
      waiting.isHeard = true
      if (what === 'own') waiting.isEchoed = true
      this.#advance(waiting)
    }
  }

  /** A member has acknowledged the ping of this number. */
  onAck(number: number): void {
    const pinged = this.#pinged.get(number)
    if (pinged === undefined) return
    const { waiting, reached } = pinged
    this.#pinged.delete(number)
    reached.isAcked = true
    // Where other members know this node already, only this member's own state can show
    // that it does too.
    const isUnknown = reached.laterStates === 0 && reached.peerEntry.state !== 'current'
    if (waiting.proof === 'reached members' && isUnknown) waiting.exchangeAt = this.#context.clock.now
    this.#advance(waiting)
  }

  /**
   * A peer has started a push/pull. A peer that joins this node proves nothing about the members
   * that this node joins.
   */
  onServed(reason: 'join' | 'sync', peerEntry: PeerEntry | undefined): void {
    if (reason === 'join') this.#trustReachedOnly()
    if (reason === 'join' || peerEntry === undefined || !isListed(peerEntry)) return
    for (const waiting of this.#waiting) {
      waiting.isListed = true
      this.#advance(waiting)
    }
  }

  get wakeAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const waiting of this.#waiting)
      next = Math.min(next, this.#isNameTaken(waiting) ? Number.NEGATIVE_INFINITY : nextAt(waiting))
    return next
  }

  wake(): void {
    for (const waiting of this.#waiting) this.#advance(waiting)
  }

  #trustReachedOnly(): void {
    for (const waiting of this.#waiting) waiting.proof = 'reached members'
  }

  /**
   * Whether a reached member shows another member with the name of this node, and that member
   * was found to answer.
   */
  #isNameTaken({ result, reached }: Waiting): boolean {
    const { contestedBy } = this.#context.self
    if (contestedBy === '' || result !== undefined) return false
    return reached.some(
      ({ peerEntry }) => peerEntry.state === 'elsewhere' && peerEntry.address === contestedBy,
    )
  }

  #advance(waiting: Waiting): void {
    const { clock, self } = this.#context
    const { now } = clock
    if (waiting.result !== undefined || waiting.reached.length === 0) return
    if (this.#isNameTaken(waiting)) return this.#conclude(waiting, nameTaken(self, self.contestedBy))
    if (isConfirmed(waiting)) return this.#conclude(waiting, { kind: 'confirmed' })
    if (now >= waiting.pingAt) this.#ping(waiting)
    if (now >= waiting.exchangeAt && !waiting.isExchanging) this.#exchange(waiting)
    const isKnown = !waiting.isExchanging || waiting.reached.some(({ laterStates }) => laterStates > 0)
    if (now < waiting.dueAt || !isKnown || this.#isExtended(waiting)) return
    this.#conclude(waiting, resultAfterTimeout(waiting, self))
  }

  /**
   * If the timeout is noticed late, an answer may lie unread. Then the members are asked once more.
   */
  #isExtended(waiting: Waiting): boolean {
    const { now } = this.#context.clock
    if (waiting.isExtended || now < waiting.dueAt + this.#timeout / PINGS_PER_TIMEOUT) return false
    waiting.isExtended = true
    waiting.pingAt = now
    waiting.exchangeAt = now
    waiting.dueAt = now + this.#timeout / 2
    return true
  }

  #ping(waiting: Waiting): void {
    const { clock, outbox } = this.#context
    waiting.pingAt = clock.now + this.#timeout / PINGS_PER_TIMEOUT
    for (const reached of waiting.reached) {
      if (reached.isAcked) continue
      this.#lastNumber += 1
      this.#pinged.set(this.#lastNumber, { waiting, reached })
      const name = this.#nameOf(reached.place)
      outbox.toDetector({ type: 'ping', number: this.#lastNumber, name, ...reached.place })
    }
  }

  /**
   * The name in a ping to an address. It is empty, which fits any member, unless
   * `requireNodeNames` is set.
   */
  #nameOf({ ip, port }: ResolvedAddress): Uint8Array {
    const { settings, members } = this.#context
    const row = settings.requireNodeNames ? members.findAt(ip, port) : -1
    return row < 0 ? ANY_NAME : members.name(row).slice()
  }

  /**
   * Starts a push/pull with one reached member after the other, first with those that
   * have sent an ack.
   */
  #exchange(waiting: Waiting): void {
    const { now } = this.#context.clock
    const [reached] = waiting.reached.toSorted(
      (a, b) => a.laterStates - b.laterStates || Number(b.isAcked) - Number(a.isAcked),
    )
    waiting.isExchanging = true
    const half = waiting.dueAt - this.#timeout / 2
    waiting.exchangeAt = now < half ? half : now + this.#timeout / 4
    const done: Exchange['done'] = (error, { peerEntry }) => {
      waiting.isExchanging = false
      reached.error = error
      if (peerEntry !== undefined) {
        reached.peerEntry = peerEntry
        reached.laterStates += 1
      }
      this.#advance(waiting)
    }
    const { ip, port } = reached.place
    // The first push/pull has set the time before which events are ignored. A second one would
    // ignore events sent since.
    const oldEvents = waiting.oldEvents === 'ignore' ? 'unasked' : waiting.oldEvents
    this.#pushPull.start(ip, port, { reason: 'sync', oldEvents, done })
  }

  #conclude(waiting: Waiting, result: JoinResult): void {
    waiting.result = result
    if (waiting.onResult === undefined) return
    this.drop(waiting)
    waiting.onResult(result)
  }
}

function nextAt({ result, reached, dueAt, pingAt, exchangeAt, isExchanging }: Waiting): number {
  if (result !== undefined || reached.length === 0) return Number.POSITIVE_INFINITY
  // The end of a running push/pull wakes the join.
  const resultAt =
    isExchanging && reached.every(({ laterStates }) => laterStates === 0) ? Number.POSITIVE_INFINITY : dueAt
  return Math.min(resultAt, pingAt, isExchanging ? Number.POSITIVE_INFINITY : exchangeAt)
}

/** How long a join waits for its confirmation. */
export function confirmationTimeout(probeInterval: number): number {
  return Math.max(TIMEOUT_INTERVALS * probeInterval, MIN_TIMEOUT_MS)
}

export function isListed({ state }: PeerEntry): boolean {
  return state === 'current' || state === 'older'
}

/**
 * Whether a member has this node in its table. Its first state must have the newest entry, since an
 * older one is from an earlier process.
 */
function hasThisNode({ peerEntry, laterStates }: Reached): boolean {
  return laterStates > 0 ? isListed(peerEntry) : peerEntry.state === 'current'
}

function isConfirmed({ proof, reached, isEchoed, isHeard, isListed: isListedByPeer }: Waiting): boolean {
  if (proof === 'reached members') return reached.some((one) => one.isAcked && hasThisNode(one))
  const isListedSomewhere = isListedByPeer || reached.some(hasThisNode)
  return isEchoed || (isListedSomewhere && (isHeard || reached.some(({ isAcked }) => isAcked)))
}

export function nameTaken({ name }: Pick<LocalNode, 'name'>, place: string): JoinResult {
  const ours = JSON.stringify(new TextDecoder().decode(name))
  return { kind: 'refused', reason: 'name', detail: `our name ${ours} is taken by the member at ${place}` }
}

/** The result of a join that was not confirmed in time. */
function resultAfterTimeout({ reached }: Waiting, self: LocalNode): JoinResult {
  const textOf = ({ place, error }: Reached) => `${formatAddress(place.ip, place.port)}: ${error}`
  const places = reached.map(({ place }) => formatAddress(place.ip, place.port)).join(', ')
  const elsewhere = reached.find(({ peerEntry }) => peerEntry.state === 'elsewhere')
  if (elsewhere !== undefined) return nameTaken(self, elsewhere.peerEntry.address)
  if (reached.some(hasThisNode)) {
    const detail = `no packet comes back from ${places}, although TCP works: is UDP blocked on the way, or our advertised address wrong?`
    return { kind: 'unconfirmed', reason: 'firewall', detail }
  }
  const absent = reached.find(({ peerEntry, laterStates }) => laterStates > 0 && peerEntry.state === 'absent')
  if (absent !== undefined) {
    const { ip, port } = absent.place
    const detail = `${formatAddress(ip, port)} answers and does not list us: a rule there does not let us in`
    return { kind: 'refused', reason: 'rule', detail }
  }
  const failed = reached.filter(({ error }) => error !== '')
  const detail = failed.length === 0 ? `${places} holds us for gone` : failed.map(textOf).join('; ')
  return { kind: 'unconfirmed', reason: 'silent', detail }
}
