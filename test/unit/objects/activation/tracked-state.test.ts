import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InvalidArgument } from '../../../../src/errors/errors.ts'
import { MAX_TRACKED_STATE_BYTES } from '../../../../src/objects/activation/accepted-state.ts'
import { isPending, LoneObject, STORAGE } from './lone-object.ts'

const NOW = 1_000_000

test('refuses and undoes a state that cannot be kept, or whose bytes exceed the limit', async () => {
  const object = await new LoneObject<{ part: unknown }>({ initial: { part: 1 } }).open()
  for (const part of [() => 1, '가'.repeat(MAX_TRACKED_STATE_BYTES / 3)]) {
    await assert.rejects(
      object.call((state) => void Object.assign(state, { part })),
      InvalidArgument,
    )
    assert.equal(await object.call((state) => state.part === 1), true)
  }
})

test('an alarm follows the state, and a past time means now', async (t) => {
  t.mock.method(Date, 'now', () => NOW)
  const options = { initial: {}, alarmAt: (state: unknown) => Object(state).at, alarm() {} }
  const object = await new LoneObject<{ at: unknown }>(options).open()
  for (const [at, alarm] of [
    [new Date(NOW + 5), NOW + 5],
    [NOW - 5, NOW],
    [NOW + 0.5, NOW + 1],
    [Number.POSITIVE_INFINITY, undefined],
  ]) {
    await object.call((state) => void Object.assign(state, { at }))
    assert.equal(object.activation.changes.tracked?.alarm, alarm)
  }
  await assert.rejects(
    object.call((state) => (state.at = 'soon')),
    /alarmAt: it must return/,
  )
})

test('an opening makes a stored alarm earlier, but never later', async (t) => {
  t.mock.method(Date, 'now', () => NOW)
  for (const [stored, asked] of [
    [NOW + 10, NOW + 20],
    [NOW + 20, NOW + 10],
  ]) {
    const object = new LoneObject({ initial: {}, storage: STORAGE, alarmAt: () => asked, alarm() {} })
    object.stored = { state: '{}', version: 'first', alarm: stored }
    await object.open()
    assert.equal(object.activation.changes.tracked?.alarm, NOW + 10)
  }
})

test('stores no row for a key that was only read, and deletes that of a forgotten one', async () => {
  const object = await new LoneObject({ initial: { count: 0 }, storage: STORAGE }).open()
  const hasRowAfter = async (run: (state: { count: number }) => unknown) => {
    await Promise.all([object.call(run), object.write()])
    return object.stored !== undefined
  }
  assert.equal(await hasRowAfter((state) => state.count), false)
  assert.equal(await hasRowAfter((state) => ++state.count), true)
  assert.equal(await hasRowAfter(() => object.activation.forget()), false)
})

test('shares no bytes with the object: neither those of the storage, nor those that keep returns', async () => {
  const open = ({ state }: { state: unknown }) => state
  const object = new LoneObject<Uint8Array>({ open, keep: (bytes) => bytes, storage: STORAGE })
  const loaded = Buffer.of(1, 2)
  object.stored = { state: loaded, version: 'first' }
  await object.open()
  const first = object.call((bytes) => void bytes.fill(3))
  assert.equal(await isPending(first), true)
  assert.deepEqual([...loaded], [1, 2])
  // As background work would, between the call and its write.
  Object(object.activation.changes.value).fill(4)
  await Promise.all([first, object.write()])
  assert.deepEqual(object.stored.state, Uint8Array.of(3, 3))
})

test('stores each change in place of a Buffer that keep returns, whose slice() is no copy', async () => {
  const object = new LoneObject<Uint8Array>({
    open: () => Buffer.of(1),
    keep: (bytes) => bytes,
    storage: STORAGE,
  })
  await object.open()
  for (const byte of [2, 3]) {
    const call = object.call((bytes) => void bytes.fill(byte))
    assert.equal(await isPending(call), true)
    await Promise.all([call, object.write()])
    assert.deepEqual(object.stored?.state, Uint8Array.of(byte))
  }
})
