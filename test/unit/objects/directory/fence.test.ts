import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Fence } from '../../../../src/objects/directory/fence.ts'

const stateOf = ({ hasPaused, mayMissSaves }: Fence) => ({ hasPaused, mayMissSaves })

function paused(): Fence {
  const fence = new Fence()
  fence.onPause()
  return fence
}

test('holds from a pause until the next agreement', () => {
  const fence = paused()
  assert.equal(fence.hasPaused, true)
  fence.onAgreed(1, 1)
  assert.deepEqual(stateOf(fence), { hasPaused: false, mayMissSaves: false })
})

test('may miss saves until one holder has answered', () => {
  const fence = paused()
  for (const _ of [1, 2]) fence.onAgreed(0, 2)
  assert.deepEqual(stateOf(fence), { hasPaused: false, mayMissSaves: true })
  fence.onAgreed(1, 1)
  assert.equal(fence.mayMissSaves, false)
  fence.onAgreed(0, 2)
  assert.equal(fence.mayMissSaves, false)
})

test('may miss saves until all have answered, if one has missed this process', () => {
  const fence = paused()
  fence.onMissed()
  fence.onAgreed(1, 1)
  assert.equal(fence.mayMissSaves, true)
  fence.onAgreed(2, 0)
  assert.equal(fence.mayMissSaves, false)
})

test('ignores silent holders, unlisted ones and being missed without a pause', () => {
  const fence = new Fence()
  fence.onMissed()
  fence.onUnlistedHolder('2 b', 0)
  fence.onAgreed(0, 2)
  assert.deepEqual([fence.mayMissSaves, fence.unlisted], [false, []])
})
