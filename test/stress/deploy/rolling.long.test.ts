/** One round of the scenario `rolling`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../support/scale.ts'
import { judgedRun } from './judged-run.ts'

test('fails no call and loses no message while each process drains and restarts', async (t) => {
  const steps = Array.from({ length: scaled(5) }, () => 'drain' as const)
  assert.deepEqual(await judgedRun(t, { steps, isRolling: true }), { violations: {}, error: undefined })
})
