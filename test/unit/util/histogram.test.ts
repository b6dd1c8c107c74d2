import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Histogram, merged } from '../../../src/util/histogram.ts'

/** A histogram that has recorded the value 0 almost 2^32 times. */
function almostFull(): Histogram {
  const counts = new Histogram().state().counts.fill(2 ** 32 - 2, 0, 1)
  return new Histogram(counts)
}

test('a bucket counts beyond 32 bits', () => {
  const histogram = almostFull()
  const counts = [1, 2, 3].map(() => {
    histogram.record(0)
    return histogram.state().counts[0]
  })
  assert.deepEqual(counts, [2 ** 32 - 1, 2 ** 32, 2 ** 32 + 1])
})

test('merged buckets count beyond 32 bits', () => {
  const histogram = almostFull()
  histogram.record(0)
  assert.equal(merged(histogram.state(), histogram.state()).counts[0], 2 ** 33 - 2)
})
