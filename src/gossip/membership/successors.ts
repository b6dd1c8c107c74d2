/**
 * Keeps messages about a member's earlier process from hitting its successor. Suspect and dead
 * messages have only a name and an incarnation, and every process starts at incarnation 1.
 *
 * 1. A name moves to another address only with a newer incarnation, so the old messages are
 *    outdated on every member that hears of the move. memberlist accepts any incarnation there.
 * 2. The predecessor may have reached an incarnation that neither this node nor the successor has
 *    seen. So a recent successor is asked to refute a leave before that counts, and `suspects.ts`
 *    checks it before a death counts.
 *
 * Both ask with a suspect message that only the process gets. Every release and Serf refute it,
 * unless they have left. A ping would not do, since a member answers those until it exits.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import { STATUS } from '../../mail/event-records.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { Throttle } from '../../util/rate-limits.ts'
import { formatIp } from '../../wire/address.ts'
import { MESSAGE } from '../../wire/message-types.ts'
import type { Claim } from '../../wire/messages/claim.ts'
import { stampAt } from '../../wire/messages/process-stamp.ts'
import type { GossipContext } from '../context.ts'
import { isAtAddress } from '../table/claim-validation.ts'
import { aliveOverrules, deadOverrules } from '../table/protocol-rules.ts'
import type { Announcer } from './announcer.ts'

/** How long a successor counts as recent. Gossip about its predecessor has ended by then. */
const RECENT_GOSSIP_INTERVALS = 50
/** Beyond this, the oldest is no longer recent. */
const MAX_SUCCESSORS = 4_096
/** Further leaves count immediately. */
const MAX_HELD_LEAVES = 1_024
/** The pause between two requests for a refutation, as a part of `probeTimeout`. */
const REQUEST_PAUSE_FACTOR = 0.2
/** A leave with an intent is probably real, so it waits for fewer requests. */
const REQUESTS_WITH_INTENT = 2
const REQUESTS_WITHOUT_INTENT = 5
/** The least time between two requests to one address for a newer incarnation. */
const OUTRANK_INTERVAL_MS = 250

interface HeldLeave {
  readonly instance: number
  incarnation: number
  requests: number
  wakeAt: number
  /** Applies the last alive message from another address that arrived meanwhile. */
  retry: (() => void) | undefined
}

export class Successors implements TimedComponent {
  readonly #context: GossipContext
  readonly #announcer: Announcer
  readonly #applyLeave: (row: number, incarnation: number) => void
  /** By row. */
  readonly #recent = new BoundedMap<number, { instance: number; until: number }>(MAX_SUCCESSORS)
  /** By row. All pause equally long, so the first one is due first. */
  readonly #held = new Map<number, HeldLeave>()
  readonly #outrankRequests = new Throttle<string>(OUTRANK_INTERVAL_MS, MAX_SUCCESSORS)

  constructor(
    context: GossipContext,
    announcer: Announcer,
    applyLeave: (row: number, incarnation: number) => void,
  ) {
    this.#context = context
    this.#announcer = announcer
    this.#applyLeave = applyLeave
  }

  /** The member has returned, moved or restarted, so it may be another process than before. */
  add(row: number): void {
    const { members, clock, settings } = this.#context
    const until = clock.now + RECENT_GOSSIP_INTERVALS * settings.gossipInterval
    this.#recent.set(row, { instance: members.instance.get(row), until })
  }

  /** Whether the member is a recent successor. */
  has(row: number): boolean {
    const { members, clock } = this.#context
    const recent = this.#recent.get(row)
    return recent !== undefined && members.isCurrent(row, recent.instance) && clock.now < recent.until
  }

  /** Whether an alive message from another address is new enough. If not, its process is asked for one. */
  mayReplace(row: number, claim: Claim, port: number): boolean {
    const { members, counters, clock } = this.#context
    if (aliveOverrules(claim.incarnation, members.incarnation.get(row))) return true
    const ip = formatIp(claim.bytes, claim.addressStart, claim.addressEnd)
    if (!this.#outrankRequests.allows(`${row} ${ip} ${port}`, clock.now)) return false
    counters.add('folkmoot.told-restarted')
    this.#announcer.sendSuspicionToAddress(row, ip, port)
    return false
  }

  /** Holds back a leave that may be that of another process. It is applied unless the member refutes it. */
  holdsLeave(row: number, claim: Claim): boolean {
    const { members, self } = this.#context
    const { incarnation } = claim
    if (row === self.row || !this.#isNews(row, incarnation)) return false
    if (!this.has(row) && !this.#namesOtherProcess(row, claim)) return false
    const instance = members.instance.get(row)
    const held = this.#held.get(row)
    if (held?.instance === instance && incarnation <= held.incarnation) return true
    if (held === undefined && this.#held.size >= MAX_HELD_LEAVES) return false
    this.#request(row, { instance, incarnation, requests: 0, wakeAt: 0, retry: held?.retry })
    return true
  }

  /**
   * Whether an alive message from another address must wait for a held leave. A member that has left
   * still answers pings, which would look like a name conflict.
   */
  waitsForLeave(row: number, makeRetry: () => () => void): boolean {
    const held = this.#held.get(row)
    if (held !== undefined) held.retry = makeRetry()
    return held !== undefined
  }

  get wakeAt(): number {
    for (const { wakeAt } of this.#held.values()) return wakeAt
    return Number.POSITIVE_INFINITY
  }

  wake(): void {
    const { members, clock } = this.#context
    for (const [row, held] of this.#held) {
      if (held.wakeAt > clock.now) break
      const isOpen = members.isCurrent(row, held.instance) && this.#isNews(row, held.incarnation)
      const limit = members.status[row] === STATUS.leaving ? REQUESTS_WITH_INTENT : REQUESTS_WITHOUT_INTENT
      if (isOpen && held.requests < limit) this.#request(row, held)
      else {
        this.#held.delete(row)
        if (isOpen) this.#applyLeave(row, held.incarnation)
        held.retry?.()
      }
    }
  }

  #request(row: number, held: HeldLeave): void {
    const { self, clock, settings, counters } = this.#context
    held.requests += 1
    held.wakeAt = clock.now + REQUEST_PAUSE_FACTOR * settings.probeTimeout
    this.#held.delete(row)
    this.#held.set(row, held)
    counters.add('folkmoot.told-accused')
    this.#announcer.sendDown(row, MESSAGE.suspect, held.incarnation, self.name)
  }

  #isNews(row: number, incarnation: number): boolean {
    const { members } = this.#context
    return deadOverrules(incarnation, members.state[row], members.incarnation.get(row))
  }

  /** An entry of a state has an address and a stamp. After a partition it can be of any age. */
  #namesOtherProcess(row: number, claim: Claim): boolean {
    if (!claim.isEntry) return false
    const known = this.#context.members.stamps.get(row)
    const stamp = stampAt(claim.bytes, claim.stampAt)
    const isOtherStamp = known !== undefined && stamp !== undefined && known.id !== stamp.id
    return isOtherStamp || !isAtAddress(this.#context, row, claim)
  }
}
