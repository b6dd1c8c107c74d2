/**
 * The experiments of the Lifeguard paper (arXiv 1707.00788). Some members can neither send nor
 * receive for a while, again and again, though their timers run. Counted are the healthy members
 * that are declared dead. SWIM is the same code with the parts of Lifeguard switched off.
 *
 *     part            what it does                                           switched off by
 *     LHA-Probe       a member in poor health waits longer for its acks      awarenessMaxMultiplier 1
 *     LHA-Suspicion   a suspicion is long until others confirm it            suspicionMaxTimeoutMult 1
 *     buddy           a ping to a suspect tells it about the suspicion       buddy false
 */
import type { ClusterOptions } from '../../../src/options/options.ts'
import { isFailure, Meter, type Pool, restingPool } from './pool.ts'
import type { SimulatedNode } from './simulator.ts'

/**
 * The settings of the paper: a suspicion of 5 log n, and six times as long without confirmations.
 */
/** The paper's protocol sends gossip at ticks alone. */
const PAPER: ClusterOptions = { suspicionMult: 5, suspicionMaxTimeoutMult: 6, extraGossipRounds: 0 }
const WITHOUT: ClusterOptions = { awarenessMaxMultiplier: 1, suspicionMaxTimeoutMult: 1, buddy: false }

export type Configuration = 'SWIM' | 'LHA-Probe' | 'LHA-Suspicion' | 'Buddy' | 'Lifeguard'

export const CONFIGURATIONS: Record<Configuration, ClusterOptions> = {
  SWIM: { ...PAPER, ...WITHOUT },
  'LHA-Probe': { ...PAPER, ...WITHOUT, awarenessMaxMultiplier: 8 },
  'LHA-Suspicion': { ...PAPER, ...WITHOUT, suspicionMaxTimeoutMult: 6 },
  Buddy: { ...PAPER, ...WITHOUT, buddy: true },
  Lifeguard: PAPER,
}

/**
 * An interval experiment: `concurrent` members are anomalous for `lasting` milliseconds, then
 * healthy for `pausing`, for `length` in total.
 */
export interface Anomalies {
  concurrent: number
  lasting: number
  pausing: number
  length: number
}

export interface FalsePositives {
  /** Failures of members that were never anomalous, reported by any member. */
  all: number
  /** Those reported by members that were never anomalous themselves. */
  atHealthy: number
  /** Failures of anomalous members. These are correct, and prove that the anomaly has an effect. */
  ofAnomalous: number
  /** The packets and bytes of all members in the whole run. */
  datagrams: number
  bytes: number
}

export interface IntervalOptions {
  seed: number
  members: number
  options: ClusterOptions
  anomalies: Anomalies
  /** 0 to 1. Default 0. */
  loss?: number
}

/** The seed selects the anomalous members and the run. */
export function interval({ seed, members, options, anomalies, loss = 0 }: IntervalOptions): FalsePositives {
  const pool = restingPool(members, { seed, options, keep: isFailure })
  const { world, nodes } = pool
  world.network.weather = { ...world.network.weather, loss }
  const anomalousNames = new Set<string>()
  while (anomalousNames.size < anomalies.concurrent)
    anomalousNames.add(nodes[world.faults.below(members)].name)
  const meter = new Meter(pool)
  runAnomalies(pool, anomalousNames, anomalies)
  const wrong = world.transitions.filter(({ name }) => !anomalousNames.has(name))
  const { datagrams, bytes } = meter.read()
  const memberSeconds = (members * anomalies.length) / 1_000
  return {
    all: wrong.length,
    atHealthy: wrong.filter(({ observer }) => !anomalousNames.has(observer)).length,
    ofAnomalous: world.transitions.length - wrong.length,
    datagrams: datagrams * memberSeconds,
    bytes: bytes * memberSeconds,
  }
}

export interface Latencies {
  /**
   * The milliseconds from the start of an anomaly until the first healthy member declared the
   * anomalous one dead, for each that all declared dead.
   */
  first: number[]
  /** The same until the last healthy member did. */
  full: number[]
  /** The number of anomalous members that not every healthy member declared dead in time. */
  missed: number
}

/**
 * A threshold experiment: members become anomalous together, once, and for so long that they
 * should be declared dead.
 */
export function threshold({ seed, members, options, anomalies }: IntervalOptions): Latencies {
  const pool = restingPool(members, { seed, options, keep: isFailure })
  const { world, nodes } = pool
  const anomalous = new Set<SimulatedNode>()
  while (anomalous.size < anomalies.concurrent) anomalous.add(nodes[world.faults.below(members)])
  world.run(world.faults.next() * nodes[0].settings.probeInterval)
  const from = world.now
  for (const victim of anomalous) world.network.blockedMembers.block(victim)
  world.run(anomalies.lasting)
  const healthy = new Set(nodes.filter((node) => !anomalous.has(node)).map(({ name }) => name))
  const found: Latencies = { first: [], full: [], missed: 0 }
  for (const { name } of anomalous) {
    const failures = world.transitions.filter((seen) => seen.name === name && healthy.has(seen.observer))
    if (new Set(failures.map(({ observer }) => observer)).size < healthy.size) found.missed += 1
    else {
      const times = failures.map(({ at }) => at - from)
      found.first.push(Math.min(...times))
      found.full.push(Math.max(...times))
    }
  }
  return found
}

function runAnomalies(
  { world, nodes }: Pool,
  anomalousNames: ReadonlySet<string>,
  anomalies: Anomalies,
): void {
  const { lasting, pausing, length } = anomalies
  const anomalous = nodes.filter(({ name }) => anomalousNames.has(name))
  const endsAt = world.now + length
  while (world.now < endsAt) {
    for (const node of anomalous) world.network.blockedMembers.block(node)
    world.run(Math.min(lasting, endsAt - world.now))
    for (const node of anomalous) world.network.blockedMembers.unblock(node)
    world.run(Math.min(pausing, endsAt - world.now))
  }
}
