import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TOMBSTONE } from '../../../../src/objects/directory/slot.ts'
import type { OpenContext } from '../../../../src/objects/types.ts'
import { deferred } from '../../../../src/util/deferred.ts'
import { isPending, LoneObject } from './lone-object.ts'

/** A kind that records its functions. Those in `failing` throw once. */
function recordingKind(...failing: string[]) {
  const log: string[] = []
  const record = (step: string, detail?: unknown): void => {
    log.push(detail === undefined ? step : `${step} ${detail}`)
    if (failing.includes(step)) throw new Error(`${failing.pop()} has thrown`)
  }
  const options = {
    open({ state, signal }: OpenContext) {
      record('open', state)
      signal.addEventListener('abort', () => record('abort'))
      return {}
    },
    save: () => record('save'),
    close: (_: unknown, reason: string) => record('close', reason),
    keep: () => record('keep') ?? '상태',
  }
  return { log, options }
}

test('saves, closes and keeps in this order, and its successor opens with the kept state', async () => {
  const { log, options } = recordingKind()
  const object = await new LoneObject(options).open()
  await object.activation.close('moving')
  await new LoneObject(options, object.content).open()
  assert.deepEqual(log, ['open', 'save', 'close moving', 'keep', 'abort', 'open 상태'])
})

for (const step of ['save', 'close', 'keep'])
  test(`serves again if ${step} throws, and ends at the next attempt`, async () => {
    const object = await new LoneObject(recordingKind(step).options).open()
    await object.activation.close('idle')
    assert.equal(object.activation.failure?.problem, `${step} has thrown`)
    assert.equal(await object.call(() => 'served'), 'served')
    await object.activation.close('idle')
    assert.equal(object.content.name, 'kept')
  })

test('a copy that has lost a conflict only closes, and keeps nothing', async () => {
  const { log, options } = recordingKind()
  const object = await new LoneObject(options).open()
  object.activation.drop()
  await isPending(Promise.resolve())
  assert.deepEqual(log.toSorted(), ['abort', 'close duplicate', 'open'])
  assert.equal(object.content, TOMBSTONE)
})

test('an open that throws fails the waiting calls, and leaves the key its state', async () => {
  const first = await new LoneObject(recordingKind().options).open()
  await first.activation.close('idle')
  const { log, options } = recordingKind('open')
  const object = new LoneObject(options, first.content)
  await Promise.all([assert.rejects(object.call(assert.ifError), /open has thrown/), object.open()])
  assert.deepEqual(object.content, first.content)
  assert.deepEqual(log, ['open 상태'])
})

test('a key that was only read, or was forgotten, ends without a state', async () => {
  const [read, forgotten] = [await new LoneObject().open(), await new LoneObject().open()]
  await read.call((state) => state.count)
  await read.activation.close('idle')
  assert.equal(read.content, TOMBSTONE)
  await forgotten.call((state) => ++state.count)
  forgotten.activation.forget()
  await forgotten.activation.close('forgotten')
  assert.equal(forgotten.content, TOMBSTONE)
})

test('background work pins the object until its changes belong to the state, also if it fails', async () => {
  const object = await new LoneObject().open()
  const work = deferred()
  object.activation.waitUntil(work.promise)
  assert.equal(object.activation.calls.pins, 1)
  Object(object.activation.changes.value).count = 3
  work.reject(new Error('failed'))
  await isPending(work.promise)
  assert.deepEqual({ pins: object.activation.calls.pins, changes: object.changes }, { pins: 0, changes: 1 })
})
