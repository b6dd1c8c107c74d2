import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GatedStream } from '../../../../src/objects/activation/gated-stream.ts'
import { staleCopy, UNCONFIRMED_CODE } from '../../../../src/objects/errors.ts'
import { deferred } from '../../../../src/util/deferred.ts'
import { isPending, LoneObject, STORAGE } from './lone-object.ts'

async function* count(state: { count: number }): AsyncGenerator<number> {
  while (state.count < 2) yield ++state.count
}

async function streamOf(response: Promise<unknown>): Promise<GatedStream> {
  const stream = await response
  assert.ok(stream instanceof GatedStream)
  return stream
}

async function storedStream() {
  const object = await new LoneObject({ initial: { count: 0 }, storage: STORAGE }).open()
  const [stream] = await Promise.all([streamOf(object.call(count, { type: 'stream' })), object.write()])
  return { object, stream }
}

test('a part leaves when its change is stored', async () => {
  const { object, stream } = await storedStream()
  const part = stream.next()
  assert.equal(await isPending(part), true)
  await object.write()
  assert.deepEqual(await part, { done: false, value: 1 })
  assert.match(String(object.stored?.state), /^\{"count":1\}/)
})

test('a stale copy does not say that a stream can be repeated, since an earlier part may be stored', async () => {
  const { object, stream } = await storedStream()
  const failed = assert.rejects(stream.next(), { code: UNCONFIRMED_CODE })
  assert.equal(await isPending(failed), true)
  await Promise.all([failed, object.write(staleCopy())])
})

for (const end of ['its end', 'its return', 'its abort'])
  test(`pins the object until ${end}`, async () => {
    const object = await new LoneObject().open()
    const controller = new AbortController()
    const stream = await streamOf(object.call(count, { type: 'stream', signal: controller.signal }))
    await stream.next()
    assert.equal(object.activation.calls.pins, 1)
    if (end === 'its end') while (!(await stream.next()).done);
    else if (end === 'its return') await stream.return()
    else controller.abort()
    assert.equal(object.activation.calls.pins, 0)
    await stream.return()
    assert.equal(object.activation.calls.pins, 0)
  })

test('a close fails the read of a generator that hangs', async () => {
  const object = await new LoneObject().open()
  async function* hang() {
    yield await deferred().promise
  }
  const stream = await streamOf(object.call(hang, { type: 'stream' }))
  const failed = assert.rejects(stream.next(), { code: UNCONFIRMED_CODE })
  await Promise.all([failed, object.activation.close('shutdown')])
  assert.equal(await isPending(stream.return()), false)
})
