/**
 * Scenarios are data: the size of a cluster, its network, and the faults with their times. A seed
 * gives a scenario. It can be written as one line, and always plays the same. Each fault can be
 * removed without making the others impossible, so a failing scenario can be made smaller.
 */
import { SeededRandom } from '../../util/random.ts'
import { DELAYS, type Weather } from '../network.ts'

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
}

const FAULT_EVERY = 3_000
const LATER = FAULTS.indexOf('reject')
const LATER_EVERY = 6_000
/**
 * At least half of the clusters are at most this large, since a single member matters
 * most in small ones.
 */
const SMALL = 10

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
  const widest = random.next() < 1 - large ? Math.min(most, SMALL) : most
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
  for (let at = 0; at < chaos; at += random.next() * 2 * FAULT_EVERY) {
    const what = FAULTS[random.below(LATER)]
    faults.push({ at: Math.round(at), what, node: random.below(nodes), other: random.below(nodes) })
  }
  const profile = random.next() < 0.7 ? 'local' : 'lan'
  // Drawn last, so that the faults of older seeds did not change.
  weather.delays = DELAYS[random.below(DELAYS.length)]
  for (let at = 0; at < chaos; at += random.next() * 2 * LATER_EVERY) {
    const what = FAULTS[LATER + random.below(FAULTS.length - LATER)]
    faults.push({ at: Math.round(at), what, node: random.below(nodes), other: random.below(nodes) })
  }
  faults.sort((a, b) => a.at - b.at)
  return { seed, nodes, profile, features, weather, chaos, faults, isLean: seed % FULL_EVERY !== 0 }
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
  const { seed, nodes, profile, features, weather, chaos, faults } = Object(value)
  const hasNumbers = [seed, nodes, chaos, weather?.loss, weather?.duplicates].every(Number.isFinite)
  const { delays = 'uniform' } = weather ?? {}
  const hasLists = Array.isArray(features) && Array.isArray(weather?.delay) && Array.isArray(faults)
  const isShaped = DELAYS.some((shape) => shape === delays)
  return (
    hasNumbers && hasLists && isShaped && (profile === 'lan' || profile === 'local') && faults.every(isFault)
  )
}

function isFault(value: unknown): value is Fault {
  const { at, what, node, other } = Object(value)
  return [at, node, other].every(Number.isFinite) && FAULTS.some((fault) => fault === what)
}
