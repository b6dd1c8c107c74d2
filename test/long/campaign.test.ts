/**
 * The long campaign: 4,096 seeds of random faults followed by calm, in clusters of 2 to 64 members,
 * with all features that a scenario may have. `CAMPAIGN_SEEDS=A..B` runs a part of it. Failures are
 * thrown with the lines that repeat them.
 */

import { availableParallelism } from 'node:os'
import { campaign, RARE, summed } from '../../harness/simulated/campaigns.ts'
import { FAULTS } from '../../src/simulator/index.ts'
import { longTest } from '../helpers/long-test.ts'

const SEEDS = 4_096
/** One cluster in eight may be large. The others find as much in a tenth of the time. */
const POOLS = { least: 2, most: 64, large: 0.12 }
/** The distance between the seeds of two runs, so that they do not overlap. */
const STRIDE = 10_000

longTest('passes 4,096 random fault scenarios', async (seed) => {
  const [first, last] = (process.env.CAMPAIGN_SEEDS ?? `1..${SEEDS}`).split('..').map(Number)
  const base = (seed % 100_000) * STRIDE
  const { reports, failures } = await campaign(base + first, base + last, POOLS)
  if (failures.length > 0) throw new Error(failures.map(({ message }) => message).join('\n\n'))
  const fired = summed(reports, (report) => report.fired)
  const reached = summed(reports, (report) => report.sometimes)
  const missing = [...FAULTS.filter((fault) => !fired[fault]), ...RARE.filter((branch) => !reached[branch])]
  if (missing.length > 0) throw new Error(`never: ${missing.join(', ')}`)
  const members = reports.reduce((sum, { nodes }) => sum + nodes, 0)
  const virtual = reports.reduce((sum, { took }) => sum + took, 0)
  const healed = reports.map(({ healedIn }) => Math.round(healedIn)).sort((a, b) => a - b)
  return {
    seeds: reports.length,
    from: base + first,
    to: base + last,
    failures: 0,
    members,
    largest: Math.max(...reports.map(({ nodes }) => nodes)),
    virtualHours: Math.round(virtual / 3_600_000),
    healedInMs: {
      median: healed[healed.length >> 1],
      p99: healed[Math.floor(healed.length * 0.99)],
      most: healed.at(-1),
    },
    fired,
    reached: Object.fromEntries(RARE.map((branch) => [branch, reached[branch]])),
    cores: availableParallelism(),
  }
})
