import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pair } from '../scene.ts'

test('a handler that returns a received message or reply responds with its payload', async () => {
  const { a, b, result } = await pair()
  b.subscribe('message', (message) => message)
  b.subscribe('reply', () => b.request('b', 'echo', '전달'))
  assert.equal(await result(a.request('b', 'message', '그대로')), '그대로')
  assert.equal(await result(a.request('b', 'reply')), '전달')
})
