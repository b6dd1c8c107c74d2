import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { onAbort } from '../../../src/util/abort-signals.ts'

test('users of a signal share one listener, which the last one removes', () => {
  const { signal } = new AbortController()
  for (let round = 0; round < 2; round++) {
    const cancels = Array.from({ length: 100 }, () => onAbort(signal, assert.fail))
    for (const cancel of cancels) {
      assert.equal(getEventListeners(signal, 'abort').length, 1)
      cancel()
    }
    assert.equal(getEventListeners(signal, 'abort').length, 0)
  }
})

test('an abort calls each remaining user once, in order', () => {
  const controller = new AbortController()
  const calls: string[] = []
  const use = (name: string) => onAbort(controller.signal, () => calls.push(name))
  const earlier = use('earlier')
  earlier()
  const shared = () => calls.push('shared')
  onAbort(controller.signal, shared)
  earlier()
  onAbort(controller.signal, shared)()
  onAbort(controller.signal, () => cancelled())
  const cancelled = use('cancelled by another user')
  use('last')
  assert.equal(getEventListeners(controller.signal, 'abort').length, 1)
  controller.abort()
  assert.deepEqual(calls, ['shared', 'last'])
  assert.equal(getEventListeners(controller.signal, 'abort').length, 0)
})
