import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startProcess } from './stopping-process.ts'

test('refuses a burst of calls with full, and survives with a small heap', async (t) => {
  const holder = await startProcess(t)
  await holder.calls.call('hold', [])
  const caller = await startProcess(t, [holder.address], ['--max-old-space-size=256'])
  const outcomes = await caller.calls.call('burst', 100_000)
  t.diagnostic(JSON.stringify(outcomes))
  // On a slow machine, the last calls of the queue use up their time.
  const { ok, full, next, timeout = 0, 'timeout, may have run': doubtful = 0, ...others } = outcomes
  assert.deepEqual(others, {})
  assert.ok(ok >= 1_000 && full >= 50_000)
  assert.equal(ok + full + timeout + doubtful, 100_000)
  assert.ok(next >= ok + 2 && next <= ok + doubtful + 2, 'no refused call has run')
})
