import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deferred } from '../../../../src/util/deferred.ts'
import { isPending, LoneObject } from './lone-object.ts'

function addAndThrow(state: { count: number }): never {
  state.count += 1
  throw new Error('refused')
}

test('only a call that changes the state counts as a use, and tells the watches', async () => {
  const object = await new LoneObject().open()
  const { history } = object.activation.slot
  await object.call((state) => state.count)
  assert.deepEqual({ changes: object.changes, uses: history.calls }, { changes: 0, uses: 0 })
  await object.call((state) => ++state.count)
  assert.deepEqual({ changes: object.changes, uses: history.calls }, { changes: 1, uses: 1 })
})

test('each call of an object whose state is not tracked may be a change, except the read of a watch', async () => {
  const object = await new LoneObject({ open: () => ({}), save() {} }).open()
  await object.call(() => 1, { type: 'watch' })
  assert.equal(object.changes, 0)
  await object.call(() => 1)
  assert.equal(object.changes, 1)
})

test('undoes the change of a call that throws, and only that', async () => {
  const object = await new LoneObject().open()
  await object.call((state) => (state.count = 5))
  await assert.rejects(object.call(addAndThrow), /refused/)
  assert.equal(await object.call((state) => state.count), 5)
  assert.deepEqual(object.warnings, ['undone'])
})

test('undoes the forget() of a call that throws', async () => {
  const object = await new LoneObject().open()
  const call = object.call((state) => {
    object.activation.forget()
    addAndThrow(state)
  })
  await assert.rejects(call, /refused/)
  assert.equal(object.activation.wish, undefined)
})

test('refuses and undoes a change by the read of a watch', async () => {
  const object = await new LoneObject().open()
  await assert.rejects(
    object.call((state) => ++state.count, { type: 'watch' }),
    /Watch only methods that read/,
  )
  assert.equal(await object.call((state) => state.count), 0)
})

test('a call that throws beside background work resets the object, and keeps the changes of that work', async () => {
  const object = await new LoneObject().open()
  object.activation.waitUntil(deferred().promise)
  Object(object.activation.changes.value).count = 7
  const call = object.call(addAndThrow)
  await assert.rejects(call, /refused/)
  await isPending(call)
  const successor = await new LoneObject(undefined, object.content).open()
  assert.equal(await successor.call((state) => state.count), 7)
})
