/** Scenarios of the campaign in which the members share too little CPU time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_FULL_MATRIX, scaled } from '../../support/scale.ts'
import { CALM, play, scenarioOf } from '../../support/simulated/simulator.ts'
import { assertFewFalsePositives, POOLS, SMALL_SEEDS } from './campaigns.ts'

/** An idle member needs a fifth of this. */
const CORES_PER_MEMBER = 0.001_5
const MEMBERS = 36
/** With packet loss on a saturated host, about 4% of the scenarios have a false positive. */
const MAX_FALSE_POSITIVE_SHARE = 0.1

test('keeps all invariants while a saturated cluster forms, is split and heals', () => {
  const { falseFailures } = play({
    seed: 1,
    nodes: MEMBERS,
    cores: MEMBERS * CORES_PER_MEMBER,
    profile: 'lan',
    features: [],
    weather: CALM,
    chaos: 110_000,
    isLean: true,
    faults: [
      { at: 0, what: 'heal', node: 0, other: 0 },
      { at: 20_000, what: 'split', node: MEMBERS / 2 - 1, other: 0 },
      { at: 80_000, what: 'heal', node: 0, other: 0 },
    ],
  })
  assert.equal(falseFailures, 0)
})

test('keeps all invariants in random scenarios on a saturated host', () => {
  const reports = SMALL_SEEDS.slice(0, scaled(IS_FULL_MATRIX ? 60 : 4)).map((seed) => {
    const scenario = scenarioOf(seed, POOLS)
    return play({ ...scenario, cores: scenario.nodes * CORES_PER_MEMBER })
  })
  assertFewFalsePositives(reports, MAX_FALSE_POSITIVE_SHARE)
})
