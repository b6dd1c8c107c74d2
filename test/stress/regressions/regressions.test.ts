/** The short form of the scenario `regressions`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutReleased } from '../../support/released.ts'
import { SEED } from '../../support/scale.ts'
import { playContest, tellingRounds } from './contest.ts'
import { FIXED_WORKLOADS } from './workloads.ts'

const skip = withoutReleased || (process.platform !== 'linux' && 'only Linux counts the wait for a core')

test('beside 0.5.0 and 0.6.0', { skip }, async (t) => {
  const rounds = await playContest('folkmoot', FIXED_WORKLOADS, SEED, (line) => t.diagnostic(line))

  await t.test('this build answers every workload that one of them answers', () => {
    assert.deepEqual(
      rounds.filter(({ verdict }) => verdict === 'lost'),
      [],
    )
  })

  await t.test('the same run detects a regression of 0.6.0 that this build does not have', () => {
    assert.notDeepEqual(tellingRounds(rounds), [])
  })
})
