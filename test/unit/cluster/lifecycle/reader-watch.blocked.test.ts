/** The time that counts against an iterator which is read with `next()`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ReaderWatch } from '../../../../src/cluster/lifecycle/reader-watch.ts'

test('gives up a reader after 2 s of short turns, but not after one blocked turn', () => {
  const reader = { unread: 1, yielded: 0, isHandling: false, hasDiscarded: false, hasLoop: false }
  let now = 0
  const watch = new ReaderWatch(
    () => [reader],
    () => now,
    60_000,
  )
  const isAwaitedAfter = (milliseconds: number) => {
    now += milliseconds
    return watch.poll('all')
  }
  assert.equal(isAwaitedAfter(0), true)
  assert.equal(isAwaitedAfter(10_000), true)
  for (let i = 0; i < 20; i++) isAwaitedAfter(100)
  assert.deepEqual(watch.unfinished, [reader])
})
