/** Simulated clusters for measurements: formed, at rest, and with their traffic counted. */

import { retransmitLimit } from '../../../src/gossip/table/protocol-rules.ts'
import type { Numbers } from '../../../src/options/defaults.ts'
import { quantile } from '../report/statistics.ts'
import { type SimulatedNode, type Transition, World, type WorldOptions } from './simulator.ts'

export interface Pool {
  world: World
  nodes: SimulatedNode[]
}

/**
 * The longest time in which a cluster forms. What gossip misses comes with the second push/pull.
 */
const FORMING = 600_000
const CHECK_EVERY = 500
const QUIET = 10_000
/** The number of alive messages in a packet. */
const ALIVES_A_PACKET = 12

/**
 * Clusters of this size and more are preformed, since the time of forming grows with the
 * square of the size. The experiments of the Lifeguard paper, with 128 members, form by joins.
 */
const PREFORMED_FROM = 129

/**
 * From this size on, states are compared in memory and written only where they differ, and packets
 * are not compressed. Otherwise the push/pulls alone would take hours and five times the memory.
 */
const COMPARED_FROM = 5_000
const SIMPLER = { compression: false, hostStall: { after: 0 } } as const

const OBSERVED_STEP_MS = 50

export interface PoolObserver {
  /** Before and after each short step of virtual time. */
  onTime(world: World): void
  onRest(world: World): void
}

let observer: PoolObserver | undefined

/** Reports on each later pool while it runs, since a simulation blocks all timers. */
export function observePools(next: PoolObserver): void {
  observer = next
}

class ObservedWorld extends World {
  override run(milliseconds: number): void {
    const until = this.now + milliseconds
    observer?.onTime(this)
    while (until - this.now > OBSERVED_STEP_MS) {
      super.run(OBSERVED_STEP_MS)
      observer?.onTime(this)
    }
    super.run(until - this.now)
    observer?.onTime(this)
  }
}

/** A cluster in which all members know each other, and no broadcasts are left. */
export function restingPool(count: number, options: WorldOptions): Pool {
  const isCompared = count >= COMPARED_FROM
  const world = new (observer === undefined ? World : ObservedWorld)({
    handling: 'share',
    applications: 'light',
    ...options,
    ...(isCompared && { states: 'compared', options: { ...SIMPLER, ...options.options } }),
  })
  const isLarge = count >= PREFORMED_FROM
  const nodes = isLarge ? world.preformedPool(count) : world.pool(count)
  const isFormed = () => nodes.every(({ inside }) => inside?.gossip.context.members.aliveCount === count)
  if (world.runUntilEvery(CHECK_EVERY, isFormed, FORMING) > FORMING)
    throw new Error(`a cluster of ${count} did not form in ${FORMING} ms`)
  world.run(isLarge ? QUIET : quietAfter(count, nodes[0].settings))
  world.transitions.length = 0
  observer?.onRest(world)
  return { world, nodes }
}

/**
 * The time in milliseconds after which the broadcasts about this number of joins have
 * reached their limit.
 */
export function quietAfter(count: number, settings: Numbers): number {
  const { gossipInterval, gossipNodes, retransmitMult } = settings
  const packets = (count * retransmitLimit(retransmitMult, count)) / ALIVES_A_PACKET
  return QUIET + (packets / gossipNodes) * gossipInterval
}

export const isFailure = ({ kind }: Transition) => kind === 'failed'

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** What a meter needs of a cluster. */
interface Counted {
  world: World
  nodes: { length: number }
}

/** The packets and bytes per member and second since its creation. */
export class Meter {
  readonly #pool: Counted
  readonly #from: number
  readonly #before: Record<string, number>

  constructor(pool: Counted) {
    this.#pool = pool
    this.#from = pool.world.now
    this.#before = pool.world.network.counters.snapshot()
  }

  read(): { datagrams: number; bytes: number } {
    const { world, nodes } = this.#pool
    const memberSeconds = (nodes.length * (world.now - this.#from)) / 1_000
    const now = world.network.counters.snapshot()
    const counted = (name: string) => (now[name] ?? 0) - (this.#before[name] ?? 0)
    return {
      datagrams: counted('sent') / memberSeconds,
      bytes: (counted('bytes') + counted('stream-bytes')) / memberSeconds,
    }
  }
}

/** The share of members that know something at a time, for plots. */
export interface Step {
  at: number
  share: number
}

/** The times at which each share of `of` was reached, as medians over several runs. */
export function curve(runs: readonly (readonly number[])[], of: number): Step[] {
  const longest = Math.max(...runs.map(({ length }) => length))
  return Array.from({ length: longest }, (_, i) => ({
    at: quantile(
      runs.map((times) => times[i] ?? Number.POSITIVE_INFINITY),
      0.5,
    ),
    share: (i + 1) / of,
  })).filter(({ at }) => Number.isFinite(at))
}
