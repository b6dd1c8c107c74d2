/**
 * Scenarios are data: the size of a cluster, its network, and the faults with their times. A seed
 * gives a scenario. It can be written as one line, and always plays the same. Each fault can be
 * removed without making the others impossible, so a failing scenario can be made smaller.
 */

import { DELAYS, type Weather } from '../../../../src/simulator/network.ts'
import { SeededRandom } from '../../../../src/util/random.ts'

/** The kinds of faults. */
export const FAULTS = [
  'kill',
  'restart',
  'cut-udp',
  'cut',
  'split',
  'heal',
  'freeze',
  'thaw',
  'slow',
  'clock-jump',
  'move',
  'impostor',
  'keys',
  'forge',
  'disk',
  'event',
  'query',
  'tags',
  'leave',
  'force-leave',
  // Those below came later, and are drawn apart.
  'reject',
  'reject-from',
  'reject-to',
  'proxy',
  'blackout',
  // Drawn with the traffic.
  'burst',
] as const
export type What = (typeof FAULTS)[number]

export interface Fault {
  /** Milliseconds after the cluster has formed. */
  at: number
  what: What
  /** The index of the affected member. */
  node: number
  /** The index of another member, or a number whose meaning depends on the fault. */
  other: number
}

/** Features that all members of a scenario have. */
export const FEATURES = ['keys', 'files', 'coalescing'] as const
export type Feature = (typeof FEATURES)[number]

/**
 * What applications do by themselves: send an event as soon as they have started, or in their
 * `member-join` listener.
 */
export const HABITS = ['announce', 'greet'] as const
export type Habit = (typeof HABITS)[number]

export const EPISODES = ['rolling-restart', 'newcomer', 'job', 'busy-and-quiet', 'flood'] as const

/** An operation with user events, after the cluster has recovered from the faults. */
export interface Episode {
  what: (typeof EPISODES)[number]
  /** The index of the member that acts. */
  node: number
  /** Chooses the sides of the partition, the seeds, and other details. */
  other: number
  /** The least duration of a partition around it, in milliseconds. 0: the network stays whole. */
  partition: number
  /** Whether it has the weather of the scenario. Otherwise no packet is lost. */
  isStormy: boolean
  /** Whether the processes that it starts remove failed members within seconds. */
  isForgetful: boolean
}

/** The user events of a scenario, besides those of its faults. */
export interface Traffic {
  habits: Habit[]
  /** The option of all members. With a small buffer, a few events outlast it. */
  eventBuffer: number
  episodes: Episode[]
}

export interface Scenario {
  /** The seed of network and members. */
  seed: number
  nodes: number
  profile: 'lan' | 'local'
  features: Feature[]
  weather: Weather
  /** Milliseconds during which faults occur. */
  chaos: number
  faults: Fault[]
  /**
   * Whether packets are not compressed and mail is not cloned. Both cost CPU time, and do not
   * change what members do. Default false.
   */
  isLean?: boolean
  /** The cores that all members share from their start until they have healed. Default: no limit. */
  cores?: number
  /** Default: none. */
  traffic?: Traffic
}

const FAULT_INTERVAL_MS = 3_000
const EXTRA_FAULTS_START = FAULTS.indexOf('reject')
const EXTRA_FAULT_INTERVAL_MS = 6_000
const EXTRA_FAULTS_END = FAULTS.indexOf('burst')
const BURST_INTERVAL_MS = 20_000
/**
 * At least half of the clusters are at most this large, since a single member matters
 * most in small ones.
 */
const SMALL_CLUSTER_NODES = 10

/** A flood costs as much as several scenarios, so only some episodes of small clusters have one. */
const FLOOD_SHARE = 0.02
const MAX_FLOODED_NODES = 4
/** Longer than failure detection, and than the time for which gossip reaches failed members. */
const MAX_PARTITION_MS = 40_000

/** One seed in so many compresses packets and clones mail. */
const FULL_EVERY = 8

/** Sizes of clusters. */
export interface Bounds {
  least: number
  most: number
  /** The share of seeds whose clusters can have more than ten members. Default a half. */
  large?: number
}

/** The scenario of a seed. */
export function scenarioOf(seed: number, { least, most, large = 0.5 }: Bounds): Scenario {
  // The simulation uses the seed itself. This generator must be a different one.
  const random = new SeededRandom(seed ^ 0x5ce4a210)
  const widest = random.next() < 1 - large ? Math.min(most, SMALL_CLUSTER_NODES) : most
  const nodes = least + random.below(widest - least + 1)
  const features = FEATURES.filter(() => random.next() < 0.4)
  const chaos = 30_000 + random.below(60_000)
  const weather: Weather = {
    loss: random.next() * 0.25,
    duplicates: random.next() * 0.15,
    delay: [0.1, 1 + random.next() * 60],
    // Without encryption, a changed bit in a probe is believed, as in memberlist. In a real
    // network, the checksum of UDP prevents this.
    corruption: features.includes('keys') ? random.next() * 0.05 : 0,
    breaks: random.next() < 0.5 ? random.next() * 0.2 : 0,
    late: random.next() < 0.5 ? random.next() * 0.05 : 0,
  }
  const faults: Fault[] = []
  for (let at = 0; at < chaos; at += random.next() * 2 * FAULT_INTERVAL_MS) {
    const what = FAULTS[random.below(EXTRA_FAULTS_START)]
    faults.push({ at: Math.round(at), what, node: random.below(nodes), other: random.below(nodes) })
  }
  const profile = random.next() < 0.7 ? 'local' : 'lan'
  // Drawn last, so that the faults of older seeds did not change.
  weather.delays = DELAYS[random.below(DELAYS.length)]
  for (let at = 0; at < chaos; at += random.next() * 2 * EXTRA_FAULT_INTERVAL_MS) {
    const what = FAULTS[EXTRA_FAULTS_START + random.below(EXTRA_FAULTS_END - EXTRA_FAULTS_START)]
    faults.push({ at: Math.round(at), what, node: random.below(nodes), other: random.below(nodes) })
  }
  // Traffic has its own generator, so that it can change while the other faults of a seed stay.
  const trafficRandom = new SeededRandom(seed ^ 0x7e4f1c35)
  const traffic = trafficOf(trafficRandom, nodes)
  for (let at = 0; at < chaos; at += trafficRandom.next() * 2 * BURST_INTERVAL_MS)
    faults.push({
      at: Math.round(at),
      what: 'burst',
      node: trafficRandom.below(nodes),
      other: trafficRandom.below(nodes),
    })
  faults.sort((a, b) => a.at - b.at)
  return { seed, nodes, profile, features, weather, chaos, faults, isLean: seed % FULL_EVERY !== 0, traffic }
}

function trafficOf(random: SeededRandom, nodes: number): Traffic {
  const habits = HABITS.filter(() => random.next() < 0.5)
  const eventBuffer = random.next() < 0.1 && nodes <= MAX_FLOODED_NODES ? 512 : 16
  const episodes = Array.from(
    { length: nodes <= SMALL_CLUSTER_NODES ? 1 + random.below(2) : 1 },
    (): Episode => {
      const isFlood = random.next() < FLOOD_SHARE && nodes <= MAX_FLOODED_NODES
      return {
        what: isFlood ? 'flood' : EPISODES[random.below(EPISODES.indexOf('flood'))],
        node: random.below(nodes),
        other: random.below(60),
        partition: isFlood || random.next() < 0.6 ? 1_000 + random.below(MAX_PARTITION_MS) : 0,
        isStormy: random.next() < 0.4,
        isForgetful: random.next() < 0.3,
      }
    },
  )
  return { habits, eventBuffer, episodes }
}

/** The scenario as one line. */
export function print(scenario: Scenario): string {
  return JSON.stringify(scenario)
}

/** Parses the line of `print`. Throws TypeError for other texts. */
export function parse(line: string): Scenario {
  const value: unknown = JSON.parse(line)
  if (!isScenario(value)) throw new TypeError('this is no scenario')
  return value
}

function isScenario(value: unknown): value is Scenario {
  if (typeof value !== 'object' || value === null) return false
  const { seed, nodes, profile, features, weather, chaos, faults, traffic } = Object(value)
  if (traffic !== undefined && !isTraffic(traffic)) return false
  const hasNumbers = [seed, nodes, chaos, weather?.loss, weather?.duplicates].every(Number.isFinite)
  const { delays = 'uniform' } = weather ?? {}
  const hasLists = Array.isArray(features) && Array.isArray(weather?.delay) && Array.isArray(faults)
  const isShaped = DELAYS.some((shape) => shape === delays)
  return (
    hasNumbers && hasLists && isShaped && (profile === 'lan' || profile === 'local') && faults.every(isFault)
  )
}

function isTraffic(value: unknown): value is Traffic {
  const { habits, eventBuffer, episodes } = Object(value)
  return (
    Array.isArray(habits) &&
    Number.isFinite(eventBuffer) &&
    Array.isArray(episodes) &&
    episodes.every(isEpisode)
  )
}

function isEpisode(value: unknown): value is Episode {
  const { what, node, other, partition } = Object(value)
  return [node, other, partition].every(Number.isFinite) && EPISODES.some((episode) => episode === what)
}

function isFault(value: unknown): value is Fault {
  const { at, what, node, other } = Object(value)
  return [at, node, other].every(Number.isFinite) && FAULTS.some((fault) => fault === what)
}
