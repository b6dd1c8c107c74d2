import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { validatedStream } from '../../../src/typed/typed-stream.ts'
import { linked } from '../links/scripted.ts'

test('a disposal leaves no rejection of a pending read unhandled', async () => {
  const { a, link, run } = await linked()
  const call = a.links.sender.request('b', 't', '', { stream: true })
  await run()
  await link.send('part #last =하나')
  const parts = await call
  assert.ok(Symbol.asyncIterator in parts)
  const stream = validatedStream(parts, (part) => part.text())
  assert.equal((await stream.next()).value, '하나')
  const pending = stream.next()
  await stream[Symbol.asyncDispose]()
  await setImmediate()
  await assert.rejects(pending, /it was disposed/)
})
