import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { DONE, isOnlyIterable, mapSource, openSource } from '../../../src/util/async-iterable.ts'

async function* items() {
  yield 1
}

test('only an async iterable without a JSON form needs a stream', () => {
  const iterable = { [Symbol.asyncIterator]: items }
  for (const value of [items(), Readable.from([]), iterable, { ...iterable, next: () => DONE }])
    assert.equal(isOnlyIterable(value), true)
  const withJson = [
    { ...iterable, rows: [] },
    Object.assign(Object.create(null), iterable, { rows: [] }),
    Object.assign([], iterable),
    Object.assign(items(), { toJSON: () => 1 }),
  ]
  for (const value of [null, 'text', {}, ...withJson]) assert.equal(isOnlyIterable(value), false)
})

test('maps a web stream up to its end', async () => {
  const source = mapSource(Readable.toWeb(Readable.from([1])), String)
  assert.deepEqual(await source.next(), { done: false, value: '1' })
  assert.deepEqual(await source.next(), DONE)
})

test('destroys a Readable that was never read, and ignores its late error', async () => {
  const readable = new Readable({ destroy: (_, done) => done(new Error('late')) })
  await Promise.all([new Promise((resolve) => readable.on('close', resolve)), openSource(readable).return()])
  assert.equal(readable.errored?.message, 'late')
})
