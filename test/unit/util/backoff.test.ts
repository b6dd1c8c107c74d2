import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Backoff, backoffDelay } from '../../../src/util/backoff.ts'

test('doubles the delay up to its limit, and starts again after a reset', () => {
  const backoff = new Backoff(100, 500)
  assert.deepEqual(
    [1, 1, 1, 1, 1].map((random) => backoff.next(random)),
    [100, 200, 400, 500, 500],
  )
  backoff.reset()
  assert.equal(backoff.next(0), 50)
  assert.equal(backoffDelay(5_000, 100, 500), 500)
})
