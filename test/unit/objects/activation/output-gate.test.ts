import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STALE_CODE, staleCopy, unknownOutcome } from '../../../../src/objects/errors.ts'
import { isPending, LoneObject, STORAGE } from './lone-object.ts'

const openStored = <Value = { count: number }>(initial: object = { count: 0 }) =>
  new LoneObject<Value>({ initial, storage: STORAGE }).open()

test('a response and an error wait for the storage, and the next call does not', async () => {
  const object = await openStored()
  const added = object.call((state) => ++state.count)
  const failed = object.call(({ count }) => Promise.reject(new Error(`it is ${count}`)))
  assert.equal(await isPending(Promise.race([added, failed])), true)
  await object.write()
  assert.equal(await added, 1)
  await assert.rejects(failed, /it is 1/)
})

test('a failed write fails each call that has seen its change, and resets the object', async () => {
  const object = await openStored()
  const error = unknownOutcome('no response')
  const calls = [object.call((state) => ++state.count), object.call((state) => state.count)]
  await Promise.all([...calls.map((call) => assert.rejects(call, error)), object.write(error)])
  assert.equal(object.activation.state.name, 'ended')
})

test('a later call changes neither a result nor the data of an error that waits', async () => {
  const object = await openStored<{ list: number[]; bytes: Buffer }>({ list: [1], bytes: Buffer.of(1) })
  const [list, bytes] = [object.call((state) => state.list), object.call((state) => state.bytes)]
  const failed = assert.rejects(
    object.call((state) => Promise.reject(Object.assign(new Error('no'), { data: state.list }))),
    { data: [1] },
  )
  const changed = object.call((state) => state.list.push(++state.bytes[0]))
  await Promise.all([object.write(), failed, changed])
  assert.equal(await list, '[1]')
  assert.deepEqual(await bytes, Uint8Array.of(1))
})

test('the error of a call that a method has made does not say that its own call can be repeated', async () => {
  const object = await new LoneObject().open()
  await assert.rejects(
    object.call(() => Promise.reject(staleCopy())),
    (error) => Object(error).code !== STALE_CODE,
  )
})
