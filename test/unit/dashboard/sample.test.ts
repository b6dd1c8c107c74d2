import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Sample } from '../../../src/dashboard/sample.ts'

test('reads once in each interval, and keeps an equal value', async () => {
  let reads = 0
  const sample = new Sample(
    () => ({ isLate: ++reads > 2 }),
    () => 1_000,
  )
  await sample.refresh(0)
  const first = sample.value
  for (const now of [999, 1_000]) await sample.refresh(now)
  assert.equal(reads, 2)
  assert.equal(sample.value, first)
  await sample.refresh(2_000)
  assert.deepEqual(sample.value, { isLate: true })
})

test('has no value when the next one is overdue, and does not ask again meanwhile', async () => {
  let reads = 0
  const sample = new Sample(
    () => (++reads === 1 ? 'first' : new Promise<string>(() => undefined)),
    () => 1_000,
  )
  await sample.refresh(0)
  for (const now of [1_000, 6_000]) void sample.refresh(now)
  assert.equal(sample.value, 'first')
  void sample.refresh(6_001)
  assert.equal(sample.value, undefined)
  assert.equal(reads, 2)
})
