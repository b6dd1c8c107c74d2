/**
 * Random faults followed by calm, with the fewest seeds that reach every fault and rare branch.
 * planted-bugs.test.ts proves that the invariants can fail.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chaos } from '../../harness/simulated/simulator.ts'
import { assertFewFalsePositives, playUntilCovered } from './campaigns.ts'
import { OUTDATED, STORED } from './stored-seeds.ts'

test('keeps all invariants in scenarios that reach every fault and rare branch', (t) => {
  const reports = playUntilCovered(STORED.campaign)
  assertFewFalsePositives(reports)
  if (reports.length > STORED.campaign.length) t.diagnostic(OUTDATED)
})

test('repeats a scenario with the same seed exactly', () => {
  assert.deepEqual(chaos({ seed: 5 }), chaos({ seed: 5 }))
})
