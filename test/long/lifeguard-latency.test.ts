/**
 * The cost of Lifeguard in detection time: the threshold experiment of its paper with 128 members.
 * Some members become anomalous at once and stay so. Measured is the time until the first and the
 * last healthy member has declared each of them dead, in five configurations. The medians with and
 * without Lifeguard are compared.
 */

import assert from 'node:assert/strict'
import { quantile } from '../../harness/report/statistics.ts'
import { CONFIGURATIONS, type Latencies, threshold } from '../../harness/simulated/lifeguard.ts'
import { longTest } from '../helpers/long-test.ts'

const MEMBERS = 128
const CONCURRENT = [1, 4, 8, 16]
/** Longer than an unconfirmed suspicion, which lasts six times 5 log10(128) probe intervals. */
const LASTING = 80_000
/** The number of runs for each number of anomalous members. Five runs have 29 of them. */
const RUNS = 12
const SLOWER = 1.02

function quantiles(times: readonly number[]) {
  const at = (q: number) => Math.round(quantile(times, q))
  return { median: at(0.5), p99: at(0.99), 'p99.9': at(0.999) }
}

longTest('detects failures as fast with Lifeguard as without', async (seed) => {
  const found = Object.entries(CONFIGURATIONS).map(([name, options]) => {
    const all: Latencies = { first: [], full: [], missed: 0 }
    for (const concurrent of CONCURRENT)
      for (let run = 0; run < RUNS; run++) {
        const anomalies = { concurrent, lasting: LASTING, pausing: 0, length: LASTING }
        const one = threshold({ seed: seed + run, members: MEMBERS, options, anomalies })
        all.first.push(...one.first)
        all.full.push(...one.full)
        all.missed += one.missed
      }
    const told = { first: quantiles(all.first), full: quantiles(all.full), missed: all.missed }
    console.error(`${name}: ${JSON.stringify(told)}`)
    return [name, told] as const
  })
  const { SWIM: swim, Lifeguard: lifeguard } = Object.fromEntries(found)
  assert.equal(swim.missed + lifeguard.missed, 0, 'anomalous members that were not failed by all')
  assert.ok(lifeguard.first.median <= SLOWER * swim.first.median, 'first detection')
  assert.ok(lifeguard.full.median <= SLOWER * swim.full.median, 'full dissemination')
  return {
    members: MEMBERS,
    victims: RUNS * CONCURRENT.reduce((sum, count) => sum + count),
    found: Object.fromEntries(found),
  }
})
