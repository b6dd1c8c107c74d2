import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_WAITING_CALLS } from '../../../../src/objects/activation/calls.ts'
import { UNCONFIRMED_CODE } from '../../../../src/objects/errors.ts'
import { deferred } from '../../../../src/util/deferred.ts'
import { isPending, LoneObject } from './lone-object.ts'

for (const concurrency of [1, 2])
  test(`runs ${concurrency} calls at a time, in their order`, async () => {
    const object = await new LoneObject({ open: () => ({}), save() {}, concurrency }).open()
    const ends = [deferred(), deferred(), deferred(), deferred()]
    const started: number[] = []
    const calls = ends.map(({ promise }, i) => object.call(() => started.push(i) && promise))
    assert.equal(await isPending(calls[0]), true)
    assert.deepEqual(started, [0, 1].slice(0, concurrency))
    ends[0].resolve()
    assert.equal(await isPending(calls[0]), false)
    assert.deepEqual(started, [0, 1, 2].slice(0, concurrency + 1))
    for (const end of ends) end.resolve()
    await Promise.all(calls)
    assert.equal(object.host.waitingCalls, 0)
  })

test('refuses a call beyond the limit of waiting ones, but no alarm', async () => {
  const object = new LoneObject()
  const calls = Array.from({ length: MAX_WAITING_CALLS }, () => object.call((state) => ++state.count))
  await assert.rejects(object.call(assert.ifError), { message: /^busy / })
  const alarm = object.call((state) => state.count, { type: 'alarm' })
  await object.open()
  assert.equal((await Promise.all(calls)).at(-1), MAX_WAITING_CALLS)
  assert.equal(await alarm, MAX_WAITING_CALLS)
})

test('never runs a waiting call whose caller has given up', async () => {
  const object = new LoneObject()
  const controller = new AbortController()
  const abandoned = object.call((state) => (state.count += 10), { signal: controller.signal })
  const next = object.call((state) => ++state.count)
  controller.abort(new Error('given up'))
  await assert.rejects(abandoned, /given up/)
  assert.equal(object.host.waitingCalls, 1)
  await object.open()
  assert.equal(await next, 1)
})

test('a close leaves a running call in doubt, and refuses only those that have not run', async () => {
  const object = await new LoneObject().open()
  const end = deferred()
  const running = assert.rejects(
    object.call(() => end.promise),
    { code: UNCONFIRMED_CODE },
  )
  const waiting = assert.rejects(object.call(assert.ifError), { message: /^later / })
  await object.activation.close('shutdown')
  end.resolve()
  await Promise.all([running, waiting])
})

test('after a reset, waiting calls go to the successor, but no alarm does', async () => {
  const object = await new LoneObject().open()
  void object.call(() => deferred().promise)
  const waiting = [object.call(assert.ifError), object.call(assert.ifError, { type: 'alarm' })]
  object.activation.reset(new Error('stale'))
  assert.deepEqual(await Promise.all(waiting), ['by the successor', undefined])
})
