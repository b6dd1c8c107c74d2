/**
 * This build and the previous release in one cluster, on real sockets. The extended run has enough
 * members for the rules about bursts, which begin above 33.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasFirewall } from '../../support/large/firewall.ts'
import { runTrial } from '../../support/large/trial.ts'
import { PREVIOUS_RELEASE, releasedFolder, withoutReleased } from '../../support/released.ts'
import { IS_CI, IS_FULL_MATRIX } from '../../support/scale.ts'

// The bundle may be stale.
process.env.FOLKMOOT_LIBRARY = import.meta.resolve('folkmoot')

const MEMBERS = IS_FULL_MATRIX ? 80 : 16
const skip = withoutReleased || (!hasFirewall() && !IS_CI && 'needs root and nft')

test(`forms and heals a cluster of ${MEMBERS} members with ${PREVIOUS_RELEASE}`, { skip }, async (t) => {
  // Its build needs the registry, which the namespace of the cluster cannot reach.
  releasedFolder()
  const { measurements } = await runTrial({
    system: 'upgrade',
    members: MEMBERS,
    scenarios: ['burst', 'heal'],
    joinsPerSecond: 1,
    repeats: 1,
    idleMs: 0,
    partitionMs: 20_000,
    limitMs: 60_000,
  })
  for (const scenario of ['burst', 'heal']) {
    const result = measurements.find((one) => one.scenario === scenario)
    t.diagnostic(`${scenario}: ${JSON.stringify(result)}`)
    await t.test(`lists all members after the ${scenario}`, () => assert.equal(result?.missing, 0))
    // Beside other tests, a process can get no CPU time for longer than a suspicion lasts.
    if (!IS_FULL_MATRIX) continue
    await t.test(`reports no healthy member in the ${scenario}`, () =>
      assert.equal(result?.falseFailures.reports.Folkmoot ?? 0, 0),
    )
  }
})
