/**
 * Random faults followed by calm, with many seeds on all cores. `campaign-continued.test.ts` plays
 * the rest, and planted-bugs.test.ts proves that the invariants can fail.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { heldCampaign, RARE, summed } from '../../harness/simulated/campaigns.ts'
import { chaos, FAULTS } from '../../src/simulator/index.ts'

const SEEDS = 120

// Every cluster must recover, and every kind of fault and rare branch must have occurred.
test(`keeps all invariants in ${SEEDS} scenarios of random faults`, async () => {
  const reports = await heldCampaign(1, SEEDS)
  const fired = summed(reports, (report) => report.fired)
  for (const fault of FAULTS) assert.ok((fired[fault] ?? 0) >= 5, `hardly any ${fault}`)
  for (const fault of ['lost', 'duplicated', 'cut', 'corrupted', 'broken', 'late', 'rejected', 'reset']) {
    assert.ok((fired[`network ${fault}`] ?? 0) > SEEDS, `hardly anything ${fault}`)
  }
  const reached = summed(reports, (report) => report.sometimes)
  for (const branch of RARE) assert.ok((reached[branch] ?? 0) > 0, `never: ${branch}`)
  assert.ok(Math.max(...reports.map(({ nodes }) => nodes)) > 30, 'there were large clusters')
  assert.equal(new Set(reports.map(({ hash }) => hash)).size, SEEDS, 'no two runs are alike')
})

test('repeats a scenario with the same seed exactly', () => {
  assert.deepEqual(chaos({ seed: 5 }), chaos({ seed: 5 }))
})
