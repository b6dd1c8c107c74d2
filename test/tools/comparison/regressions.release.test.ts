/** The short form of the scenario `regressions`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { releasedFolder, withoutReleased } from '../../support/released.ts'
import { SEED } from '../../support/scale.ts'
import { playShortForm, tellingLines } from './overload/short-form.ts'

const skip = withoutReleased || (process.platform !== 'linux' && 'only Linux counts the wait for a core')

test('answers every workload that the previous release answers', { skip }, async (t) => {
  const lines = await playShortForm({ seed: SEED, log: (line) => t.diagnostic(line) })
  assert.deepEqual(
    lines.filter(({ verdict }) => verdict === 'worse'),
    [],
  )
  assert.notDeepEqual(tellingLines(lines), [], 'a workload was decided')
})

test('detects the needless failures of 0.6.0', { skip }, async (t) => {
  const folder = releasedFolder('0.6.0')
  const lines = await playShortForm({ seed: SEED, folder, log: (line) => t.diagnostic(line) })
  assert.ok(lines.some(({ verdict }) => verdict === 'worse'))
})
