import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALL_ID_RANGE, CallIds } from '../../../src/cluster/call-ids.ts'

test('wraps within the range of a process of a share, from the third call on', () => {
  const ids = new CallIds()
  assert.deepEqual([ids.take(), ids.take(), ids.take()], [CALL_ID_RANGE - 2, CALL_ID_RANGE - 1, 1])
})

test('skips the number of a call that is still open', () => {
  const ids = new CallIds(5)
  const open = ids.take()
  const later = Array.from({ length: 6 }, () => {
    const id = ids.take()
    ids.release(id)
    return id
  })
  assert.deepEqual([open, later], [3, [4, 1, 2, 4, 1, 2]])
})
