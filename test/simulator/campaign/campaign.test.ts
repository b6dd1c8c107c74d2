/**
 * Random faults followed by calm, with the fewest seeds that reach every fault and rare branch.
 * planted-bugs/ proves that the invariants can fail.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALM, chaos, play } from '../../support/simulated/simulator.ts'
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

// Too few random scenarios reach this branch for a stored seed to survive a change of the protocol.
test('keeps all invariants while a member that has missed its forced leave is listed as leaving', () => {
  const { sometimes } = play({
    seed: 1,
    nodes: 2,
    profile: 'lan',
    features: [],
    weather: CALM,
    chaos: 40_000,
    isLean: true,
    faults: [
      { at: 0, what: 'cut-udp', node: 0, other: 1 },
      { at: 15_000, what: 'force-leave', node: 0, other: 1 },
    ],
  })
  assert.ok(sometimes['folkmoot.leaving.asked'] > 0)
})
