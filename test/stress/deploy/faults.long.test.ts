/** A few steps of the scenario `messages`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { judgedRun } from './judged-run.ts'

test('keeps the guarantees of messages through restarts and pauses under traffic', async (t) => {
  const steps = ['announced restart', 'drain with a backlog', 'kill and new port', 'freeze'] as const
  assert.deepEqual(await judgedRun(t, { steps, isRolling: false }), { violations: {}, error: undefined })
})
