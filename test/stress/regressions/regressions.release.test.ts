/** The short form of the scenario `regressions`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutReleased } from '../../support/released.ts'
import { SEED } from '../../support/scale.ts'
import { playShortForm, tellingLines } from './overload/short-form.ts'

const skip = withoutReleased || (process.platform !== 'linux' && 'only Linux counts the wait for a core')

test('beside the earlier releases', { skip }, async (t) => {
  const lines = await playShortForm({ seed: SEED, log: (line) => t.diagnostic(line) })

  await t.test('this build answers every workload that one of them answers', () => {
    assert.deepEqual(
      lines.filter(({ verdict }) => verdict === 'worse'),
      [],
    )
  })

  await t.test('the same run detects a regression of 0.6.0 that this build does not have', () => {
    assert.notDeepEqual(tellingLines(lines), [])
  })
})
