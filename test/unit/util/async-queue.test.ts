import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { type AsyncQueueOptions, DropOldestQueue } from '../../../src/util/async-queue.ts'

const DONE = { done: true, value: undefined }

function queueOf(items: number[], options: Partial<AsyncQueueOptions> = {}): DropOldestQueue<number> {
  const queue = new DropOldestQueue<number>({ capacity: 3, ...options })
  for (const item of items) queue.push(item)
  return queue
}

test('drops the oldest items beyond its capacity, and accepts none after close()', async () => {
  const queue = queueOf([1, 2, 3, 4, 5])
  queue.close()
  queue.push(6)
  const read = []
  for await (const item of queue) read.push(item)
  assert.deepEqual(read, [3, 4, 5])
})

test('serves concurrent reads in order, and reports when readers wait', async () => {
  const waits: boolean[] = []
  const queue = queueOf([], { onWait: (isWaiting) => waits.push(isWaiting) })
  const reads = [queue.next(), queue.next()]
  queue.push(1)
  assert.deepEqual(waits, [true])
  queue.push(2)
  reads.push(queue.next())
  queue.close()
  assert.deepEqual(await Promise.all(reads), [{ done: false, value: 1 }, { done: false, value: 2 }, DONE])
  assert.deepEqual(waits, [true, false, true, false])
})

test('rejects one read with the error, after the buffered items', async () => {
  const queue = queueOf([1])
  queue.close(new RangeError('first'))
  queue.close(new RangeError('second'))
  assert.equal((await queue.next()).value, 1)
  await assert.rejects(queue.next(), /first/)
  assert.deepEqual(await queue.next(), DONE)
})

test('discards the items and the error when the reader stops', async () => {
  const queue = queueOf([1])
  queue.close(new RangeError('unread'))
  await queue.return()
  assert.deepEqual(await queue.next(), DONE)
})

test('closes once when its signal aborts, and leaves no listener on a signal', async () => {
  const controller = new AbortController()
  const { signal } = controller
  const calls: unknown[] = []
  await queueOf([], { signal }).return()
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  const queue = queueOf([], { signal, onClose: () => calls.push('close'), onWait: (is) => calls.push(is) })
  controller.abort()
  assert.deepEqual(calls, ['close'])
  await queue.return()
  assert.deepEqual(await queueOf([1], { signal }).next(), DONE)
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  assert.deepEqual(calls, ['close'])
})
