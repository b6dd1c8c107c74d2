/** The whole campaign, on all cores. `SCALE` multiplies its seeds, and `SEED` selects others. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  assertFewFalsePositives,
  CAMPAIGN_SEEDS,
  missingFrom,
  NETWORK_FAULTS,
  POOLS,
} from '../../simulator/campaign/campaigns.ts'
import { SCALE, SEED, scaled } from '../../support/scale.ts'
import { campaign } from '../../support/simulated/campaigns.ts'
import { FAULTS } from '../../support/simulated/simulator.ts'

const SEEDS = scaled(CAMPAIGN_SEEDS)
const BOUNDS = SCALE > 1 ? { least: 2, most: 64, large: 0.12 } : POOLS

test(`keeps all invariants in ${SEEDS} scenarios of random faults`, async () => {
  const { reports, failures } = await campaign((SEED - 1) * SEEDS + 1, SEED * SEEDS, BOUNDS)
  assert.deepEqual(
    failures.map(({ message }) => message),
    [],
  )
  assertFewFalsePositives(reports)
  assert.deepEqual(missingFrom(reports), [])
  const count = (fault: string): number => reports.reduce((sum, { fired }) => sum + (fired[fault] ?? 0), 0)
  for (const fault of FAULTS) assert.ok(count(fault) >= 5, `hardly any ${fault}`)
  for (const fault of NETWORK_FAULTS) assert.ok(count(fault) > SEEDS / 2, `hardly any ${fault}`)
  assert.ok(Math.max(...reports.map(({ nodes }) => nodes)) > 30, 'no cluster was large')
  assert.equal(new Set(reports.map(({ hash }) => hash)).size, SEEDS, 'two runs were alike')
})
