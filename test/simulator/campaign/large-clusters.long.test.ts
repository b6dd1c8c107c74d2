/** Scenarios of random faults among more than 33 members, which have other rules than small clusters. */
import { test } from 'node:test'
import { IS_FULL_MATRIX, SEED, scaled } from '../../support/scale.ts'
import { play, scenarioOf } from '../../support/simulated/simulator.ts'
import { seedRange } from './stored-seeds.ts'

/** Enough members that the cluster stays large after some have failed. */
const LARGE = { least: 38, most: 44, large: 1 }

for (const seed of seedRange(SEED, scaled(IS_FULL_MATRIX ? 4 : 1))) {
  const scenario = scenarioOf(seed, LARGE)

  test(`keeps all invariants among ${scenario.nodes} members without packet loss, seed ${seed}`, () => {
    play({ ...scenario, weather: { ...scenario.weather, loss: 0, corruption: 0, late: 0 } })
  })

  test(`keeps all invariants among ${scenario.nodes} members with packet loss, seed ${seed}`, () => {
    play(scenario)
  })
}
