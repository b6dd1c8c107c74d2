/** What a campaign of random scenarios must reach, and what it may not break. */
import assert from 'node:assert/strict'
import {
  type Bounds,
  type ChaosReport,
  EPISODES,
  FAULTS,
  play,
  scenarioOf,
} from '../../support/simulated/simulator.ts'
import { seedRange } from './stored-seeds.ts'

/** One cluster in sixteen may be large. The others find as much in a tenth of the time. */
export const POOLS: Bounds = { least: 2, most: 40, large: 0.06 }
export const CAMPAIGN_SEEDS = 200
const MAX_SMALL_CLUSTER = 10
/**
 * The share of scenarios in which a healthy member may be declared failed. It is not 0, since up
 * to a quarter of the datagrams are lost while paths are cut.
 */
const MAX_FALSE_POSITIVE_SHARE = 0.0125

export const NETWORK_FAULTS = [
  'lost',
  'duplicated',
  'cut',
  'corrupted',
  'broken',
  'late',
  'rejected',
  'reset',
].map((fault) => `network ${fault}`)

/**
 * Rare branches of the actors. A campaign must reach each of them, since it would say nothing
 * about them otherwise.
 */
const RARE = [
  'table: alive > suspect',
  'table: suspect > alive',
  'table: suspect > dead',
  'table: suspect > left',
  'table: alive > dead',
  'table: alive > left',
  'table: dead > alive',
  'table: left > alive',
  'table: dead > forgotten',
  'table: left > forgotten',
  'host: join',
  'host: leave',
  'host: failed',
  'host: update',
  'host: reap',
  'host: query',
  'host: user',
  'host: lost',
  'host: user, where old ones are refused',
  'folkmoot.refuted',
  'deaths.disproved',
  'folkmoot.left-by-rumour',
  'folkmoot.gossip.paused',
  'detector.paused',
  'memberlist.degraded.timeout',
  'memberlist.conflict',
  'serf.member.flap',
  'drop.decrypt',
]

/** Only one seed in 70 has a flood, and it plays slowly. */
const COMMON_EPISODES = EPISODES.filter((episode) => episode !== 'flood')

export function playSeed(seed: number): ChaosReport {
  return play(scenarioOf(seed, POOLS))
}

/** The seeds of the campaign whose clusters have `min` to `max` members. */
export function seedsOfSize(min: number, max: number): number[] {
  return seedRange(1, CAMPAIGN_SEEDS).filter((seed) => {
    const { nodes } = scenarioOf(seed, POOLS)
    return nodes >= min && nodes <= max
  })
}

export const SMALL_SEEDS: readonly number[] = seedsOfSize(0, MAX_SMALL_CLUSTER)

/** The faults and rare branches that none of these runs has reached. */
export function missingFrom(reports: readonly ChaosReport[]): string[] {
  return [
    ...[...FAULTS, ...NETWORK_FAULTS, ...COMMON_EPISODES].filter(
      (fault) => !reports.some(({ fired }) => fired[fault] > 0),
    ),
    ...RARE.filter((branch) => !reports.some(({ sometimes }) => sometimes[branch] > 0)),
  ]
}

/** Plays the `first` seeds, and then others until every fault and rare branch has occurred. */
export function playUntilCovered(first: readonly number[]): ChaosReport[] {
  const reports = first.map(playSeed)
  for (const seed of SMALL_SEEDS) {
    if (missingFrom(reports).length === 0) break
    if (!first.includes(seed)) reports.push(playSeed(seed))
  }
  assert.deepEqual(missingFrom(reports), [], 'no scenario reaches these')
  return reports
}

export function assertFewFalsePositives(
  reports: readonly ChaosReport[],
  maxShare = MAX_FALSE_POSITIVE_SHARE,
): void {
  const seeds = reports.filter(({ falselyFailed }) => falselyFailed > 0).map(({ seed }) => seed)
  const limit = Math.max(1, maxShare * reports.length)
  assert.ok(seeds.length <= limit, `healthy members were declared failed: seeds ${seeds.join()}`)
}
