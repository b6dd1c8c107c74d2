/**
 * Rejoins automatically: keeps the seeds of a cluster, resolves them again, and plans tries
 * while this node is alone.
 *
 * When a cluster is split in two, no member is alone. So members of a cluster also try seeds now
 * and then, if no live member is known at their addresses. That joins the halves again, even if
 * each has forgotten the other.
 *
 *     alone    all seeds: at once, then after 1 s, 2 s, 4 s and so on up to `maxInterval`, each shortened by up to half at random
 *     joined   about every `maxInterval`, a few addresses without a live member. All members together try about eight times in an interval, as Serf does
 *              with its reconnects
 *
 * Addresses of members that left are never dialled. `recall` adds members from a snapshot. They are
 * tried like seeds until one member was reached, but only the member itself counts, and no other
 * one that has its address by now.
 */

import type { RestoredState } from '../../actors/commands.ts'
import { EventReader } from '../../actors/event-records.ts'
import type { ResolvedAddress, Self } from '../../actors/mail.ts'
import type { Connection } from '../../actors/notices.ts'
import type { SeedOutcome } from '../../errors/errors.ts'
import { isMapped, parseIp } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'
import type { LeftAddresses } from '../membership/left-addresses.ts'
import type { OldEvents } from '../streams/exchange.ts'
import { isActive } from '../table/protocol-rules.ts'
import { type RememberedMember, rememberedMembers } from '../table/remembered.ts'
import type { JoinRequest } from './seed-dialer.ts'

/**
 * Whether this member was in a cluster before its process was started again, or before an
 * actor crashed.
 */
export type Life = 'first' | 'later'

/**
 * A planned try.
 *
 * - `entry`: the first join by the option `seeds`. It is announced like a `join()`, and its
 *   outcome is reported.
 * - `announced`: the first join by other seeds. It is announced if it succeeds.
 * - `silent`: a later one. As in Serf, only joins of the application are announced.
 */
export interface RejoinTry {
  kind: 'entry' | 'announced' | 'silent'
  isAlone: boolean
  request: JoinRequest
}

/** Seeds that are kept, of each kind. Beyond it the oldest is dropped. */
const MAX_SEEDS = 1_024
/** Tries in one interval, by all members of a cluster together. */
const ATTEMPTS_PER_INTERVAL = 8
/** Seeds that such a try resolves, and addresses that it dials. */
const MAX_RESOLVED_SEEDS = 16
const MAX_DIALS = 3
const HAS_LEFT = 'the member there has left the cluster'

export class Rejoin {
  readonly #context: GossipContext
  readonly #leftAddresses: LeftAddresses
  readonly #seeds = new Set<string>()
  /** Names by address. */
  readonly #recalled = new Map<string, Uint8Array>()
  /** Seeds that functions of the application named last. */
  readonly #found = new Set<string>()
  #wait: number
  #nextAt = Number.POSITIVE_INFINITY
  #isTrying = false
  #life: Life = 'first'
  #wasJoined = false
  #isAlone = true
  /** Whether all seeds were this node's own address at the last try. */
  #isOnlySeed = false
  /** Whether seeds were added since the last try. */
  hasUntriedSeeds = false

  constructor(context: GossipContext, leftAddresses: LeftAddresses) {
    this.#context = context
    this.#leftAddresses = leftAddresses
    this.#wait = context.settings.rejoin.minInterval
  }

  begin(life: Life): void {
    this.#life = life
    this.#keep(this.#seeds, this.#settings.seeds)
  }

  /** Keeps the seeds of a successful `join()`. */
  remember(seeds: readonly string[]): void {
    if (this.#settings.keepsSeeds) this.#keep(this.#seeds, seeds)
  }

  /** Tries these members and the seeds at once, and the members until one was reached. */
  recall(members: readonly RememberedMember[]): void {
    if (!this.#settings.isOn || this.#isLeaving) return
    this.#wait = this.#settings.minInterval
    for (const { seed, name } of members.slice(-MAX_SEEDS)) this.#recalled.set(seed, name)
    for (const seed of this.#recalled.keys()) {
      if (this.#recalled.size <= MAX_SEEDS) break
      this.#recalled.delete(seed)
    }
    if (this.#size > 0) this.#planSoon()
  }

  /**
   * Keeps the seeds that functions of the application name now, instead of those that they named
   * before. One that is new is tried at once.
   */
  found(seeds: readonly string[]): void {
    const isNew = seeds.some((seed) => !this.#found.has(seed))
    this.#found.clear()
    if (!isNew) for (const seed of seeds) this.#found.add(seed)
    else this.#keep(this.#found, seeds)
    if (isNew) this.#nextAt = Math.min(this.#nextAt, this.#context.clock.now)
  }

  get connection(): Connection {
    if (this.#context.members.aliveCount > 1) return 'joined'
    return this.#wasJoined || this.#size === 0 || this.#isOnlySeed ? 'isolated' : 'joining'
  }

  /**
   * What a rejoin does with old user events. It also holds for a `join()` without
   * `ignoreOldEvents`, if the cluster's option is true.
   */
  get oldEvents(): OldEvents {
    if (this.#settings.firstEvents === 'deliver' || this.#life === 'later') return 'deliver'
    // After the first join, missed events are delivered. Events from before it stay ignored.
    return this.#wasJoined || this.#context.members.aliveCount > 1 ? 'unasked' : 'ignore'
  }

  get wakeAt(): number {
    const isStopped = this.#isTrying || this.#isLeaving
    return isStopped ? Number.POSITIVE_INFINITY : this.#nextAt
  }

  /**
   * The try that is due, if there is one. To be called in each turn that a deadline began, since it
   * also notices when this node is alone.
   */
  due(): RejoinTry | undefined {
    if (this.#isLeaving) return undefined
    this.#checkAlone()
    if (this.#context.clock.now < this.wakeAt) return undefined
    return this.#isAlone
      ? this.#plan([...this.#seeds, ...this.#found, ...this.#recalled.keys()])
      : this.#planMissing()
  }

  get #settings() {
    return this.#context.settings.rejoin
  }

  get #isLeaving(): boolean {
    return this.#context.self.phase !== 'alive'
  }

  /** Number of seeds and addresses to try. */
  get #size(): number {
    return this.#seeds.size + this.#found.size + this.#recalled.size
  }

  #keep(kept: Set<string>, seeds: readonly string[]): void {
    if (this.#isLeaving || seeds.length === 0) return
    for (const seed of seeds) {
      kept.delete(seed)
      kept.add(seed)
    }
    for (const seed of kept) {
      if (kept.size <= MAX_SEEDS) break
      kept.delete(seed)
    }
    this.#planSoon()
  }

  #planSoon(): void {
    this.hasUntriedSeeds = this.#isAlone
    if (this.#isAlone) this.#nextAt = Math.min(this.#nextAt, this.#context.clock.now)
    else this.#planNext()
  }

  /**
   * Notices when this node becomes alone, or is so no longer. Then the next try is planned anew.
   */
  #checkAlone(): void {
    const isAlone = this.#context.members.aliveCount <= 1
    if (!isAlone) {
      this.#wasJoined = true
      this.hasUntriedSeeds = false
      this.#recalled.clear()
      if (!this.#settings.keepsSeeds) this.#seeds.clear()
    }
    if (isAlone === this.#isAlone) return
    this.#isAlone = isAlone
    this.#wait = this.#settings.minInterval
    this.#planNext()
  }

  /**
   * Plans a try of seeds without a live member. In a large cluster most members skip their turn.
   */
  #planMissing(): RejoinTry | undefined {
    const { random, members } = this.#context
    this.#planNext()
    if (random.next() * (members.aliveCount - 1) >= ATTEMPTS_PER_INTERVAL) return undefined
    const seeds = this.#draw([...this.#seeds, ...this.#found], MAX_RESOLVED_SEEDS)
    return this.#plan(seeds, (places) => this.#draw(this.#missing(places), MAX_DIALS))
  }

  #plan(seeds: readonly string[], choose?: JoinRequest['choose']): RejoinTry {
    const { counters, clock } = this.#context
    this.#isTrying = true
    this.hasUntriedSeeds = false
    counters.add('folkmoot.rejoin.tries')
    this.#nextAt = clock.now + this.#jittered(this.#wait)
    this.#wait = Math.min(2 * this.#wait, this.#settings.maxInterval)
    const first = this.#settings.reportsFirstJoin ? 'entry' : 'announced'
    return {
      kind: this.#wasJoined ? 'silent' : first,
      isAlone: this.#isAlone,
      request: {
        seeds,
        oldEvents: this.oldEvents,
        memberAt: (seed) =>
          this.#seeds.has(seed) || this.#found.has(seed) ? undefined : this.#recalled.get(seed),
        objection: ({ ip, port }) => (this.#leftAddresses.has(ip, port) ? HAS_LEFT : ''),
        done: (outcomes) => this.#onEnd(outcomes),
        ...(choose && { choose }),
      },
    }
  }

  #onEnd(outcomes: readonly SeedOutcome[]): void {
    this.#isTrying = false
    this.#isOnlySeed = this.#settings.reportsFirstJoin && outcomes.every(({ own }) => own)
    if (outcomes.some(({ reached }) => reached)) this.#context.counters.add('folkmoot.rejoin.reached')
  }

  #planNext(): void {
    if (this.#size === 0) this.#nextAt = Number.POSITIVE_INFINITY
    else {
      const wait = this.#isAlone ? this.#wait : this.#settings.maxInterval
      this.#nextAt = this.#context.clock.now + this.#jittered(wait)
    }
  }

  #jittered(wait: number): number {
    return wait * (0.5 + this.#context.random.next() / 2)
  }

  /** Up to `most` random items of a list. */
  #draw<Item>(list: readonly Item[], most: number): Item[] {
    const rest = [...list]
    const drawn: Item[] = []
    while (drawn.length < most && rest.length > 0) {
      drawn.push(...rest.splice(this.#context.random.below(rest.length), 1))
    }
    return drawn
  }

  /**
   * The addresses at which no live member is known. One pass over the table, without a
   * string for each row.
   */
  #missing(places: readonly ResolvedAddress[]): ResolvedAddress[] {
    const { members } = this.#context
    const missing = new Map<number, ResolvedAddress>()
    for (const place of places) {
      const bytes = parseIp(place.ip.split('%')[0])
      if (bytes !== undefined) missing.set(keyOf(bytes, place.port), place)
    }
    for (let row = 0; row < members.rowCount; row++) {
      if (members.isUsed(row) && isActive(members.state[row]))
        missing.delete(keyOf(members.address(row), members.port[row]))
    }
    return [...missing.values()]
  }
}

/** FNV-1a over address and port. After a collision one address is not tried. */
function keyOf(address: Uint8Array, port: number): number {
  let hash = 0x811c9dc5 ^ port
  // An IPv4 address in 16 bytes has the same key as in 4.
  const start = address.length === 16 && isMapped(address) ? 12 : 0
  for (let i = start; i < address.length; i++) hash = Math.imul(hash ^ address[i], 0x01000193)
  return Math.imul(hash ^ (hash >>> 13), 0x5bd1e995) >>> 0
}

/** Whether this node was in a cluster with others before its restart. */
export function lifeOf(restored: RestoredState | undefined, self: Self): Life {
  if (restored === undefined) return 'first'
  if (rememberedMembers(restored.members, self).length > 0) return 'later'
  if (restored.crash === undefined) return 'first'
  let members = 0
  for (const reader = new EventReader(restored.crash.knownMembers); !reader.atEnd; reader.next()) {
    if (reader.isMember) members += 1
  }
  return members > 1 ? 'later' : 'first'
}
