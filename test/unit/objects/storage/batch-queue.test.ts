/** How items gather into batches. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { BatchQueue } from '../../../../src/objects/storage/batch-queue.ts'

const MIB = 2 ** 20

interface Item {
  readonly key: string
  readonly changedBytes?: number
}

function setUp() {
  const batches: (readonly Item[])[] = []
  let finish = (): void => undefined
  const run = (batch: readonly Item[]) => {
    batches.push(batch)
    return new Promise<void>((resolve) => (finish = resolve))
  }
  const queue = new BatchQueue<Item>(queueMicrotask, run)
  const add = (...items: Item[]) => {
    for (const item of items) queue.add(item)
    return nextTurn()
  }
  const next = () => {
    finish()
    return nextTurn()
  }
  return {
    queue,
    batches,
    add,
    next,
    keys: () => batches.map((batch) => batch.map(({ key }) => key).join('')),
  }
}

test('runs one batch at a time, and the next takes all that has gathered', async () => {
  const { queue, add, next, keys } = setUp()
  await add({ key: 'a' }, { key: 'b' })
  await add({ key: 'c' })
  await add({ key: '방' })
  assert.deepEqual(keys(), ['ab'])
  assert.equal(queue.size, 4)
  await next()
  assert.equal(queue.size, 2)
  await next()
  assert.deepEqual(keys(), ['ab', 'c방'])
  assert.equal(queue.size, 0)
  await add({ key: 'd' })
  assert.deepEqual(keys(), ['ab', 'c방', 'd'])
})

test('puts two items of one key into different batches, the older one first', async () => {
  const { batches, add, next } = setUp()
  const [duplicate, successor] = [1, 2].map((changedBytes) => ({ key: 'a', changedBytes }))
  await add(duplicate, successor, { key: 'b' })
  await next()
  assert.deepEqual(batches, [[duplicate, { key: 'b' }], [successor]])
})

test('ends a batch at 1,024 keys', async () => {
  const { batches, add, next } = setUp()
  await add(...Array.from({ length: 1_025 }, (_, i) => ({ key: String(i) })))
  await next()
  assert.deepEqual([batches[0].length, batches[1]], [1_024, [{ key: '1024' }]])
})

test('ends a batch with the item that reaches 4 MiB, also if that is its only one', async () => {
  const { add, next, keys } = setUp()
  await add(...Object.entries({ a: 8, b: 3, c: 1, d: 1 }).map(([key, n]) => ({ key, changedBytes: n * MIB })))
  await next()
  await next()
  assert.deepEqual(keys(), ['a', 'bc', 'd'])
})
