/** Which requests share a statement, and what happens to it when its callers give up. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Batches } from '../../../../src/stores/postgres/batches.ts'
import { Database } from '../../../../src/stores/postgres/database.ts'
import { eventually } from '../../../support/eventually.ts'
import { VirtualTime } from '../virtual-time.ts'

const HOUR_MS = 3_600_000
const item = (name: string, timeout = HOUR_MS) => ({ name, timeout })
const ABORTED = { name: 'AbortError' }

interface Statement {
  names: string[]
  signal: AbortSignal
  succeed(): void
  fail(error: Error): void
}

/** Batches whose statements the test ends. The result of an item is its name in capitals. */
function setUp() {
  const sent: Statement[] = []
  const batches = new Batches<ReturnType<typeof item>, string>(0, (items, signal) => {
    const names = items.map(({ name }) => name)
    return new Promise((resolve, fail) => {
      sent.push({ names, signal, fail, succeed: () => resolve(names.map((name) => name.toUpperCase())) })
    })
  })
  const statement = (index: number) => eventually(`statement ${index}`, () => sent.at(index), { every: 1 })
  return { batches, statement }
}

test('sends concurrent items in one statement, and gives each caller its own result', async () => {
  const { batches, statement } = setUp()
  const results = Promise.all([batches.add(item('a')), batches.add(item('b'))])
  const { names, succeed } = await statement(0)
  assert.deepEqual(names, ['a', 'b'])
  succeed()
  assert.deepEqual(await results, ['A', 'B'])
})

test('rejects all callers with the error of their statement', async () => {
  const { batches, statement } = setUp()
  const rejections = ['a', 'b'].map((name) => assert.rejects(batches.add(item(name)), /connection lost/))
  const { fail } = await statement(0)
  fail(new Error('connection lost'))
  await Promise.all(rejections)
})

test('sends the items that arrived during a statement when it has ended', async () => {
  const { batches, statement } = setUp()
  void batches.add(item('a'))
  const first = await statement(0)
  void batches.add(item('b'))
  void batches.add(item('c'))
  first.succeed()
  assert.deepEqual((await statement(1)).names, ['b', 'c'])
})

test('does not let a statement that hangs hold back later items', async () => {
  const { batches, statement } = setUp()
  void batches.add(item('a'))
  await statement(0)
  void batches.add(item('b', 4))
  assert.deepEqual((await statement(1)).names, ['b'])
})

test('aborts a statement when its last caller gives up, and not before', async () => {
  const { batches, statement } = setUp()
  const callers = [new AbortController(), new AbortController()]
  const results = callers.map(({ signal }) => batches.add(item('a'), signal))
  const { signal } = await statement(0)
  callers[0].abort()
  await assert.rejects(results[0], ABORTED)
  assert.equal(signal.aborted, false)
  callers[1].abort()
  await assert.rejects(results[1], ABORTED)
  assert.equal(signal.aborted, true)
})

test('never sends a batch whose callers have all given up', async () => {
  const { batches, statement } = setUp()
  const caller = new AbortController()
  const abandoned = batches.add(item('a'), caller.signal)
  caller.abort()
  await assert.rejects(abandoned, ABORTED)
  await assert.rejects(batches.add(item('b'), caller.signal), ABORTED)
  void batches.add(item('c'))
  assert.deepEqual((await statement(0)).names, ['c'])
})

test('collects items for its window, and during a statement for a quarter of the shortest timeout', async (t) => {
  const time = new VirtualTime(t)
  const sentAt: number[] = []
  const batches = new Batches(5, async (items) => {
    sentAt.push(time.elapsed)
    await time.sleep(1_000)
    return [...items]
  })
  for (const [at, timeout] of [
    [1, 400],
    [4, 400],
    [10, 800],
    [20, 400],
    [30, 800],
    [200, 400],
    [2_000, 400],
  ])
    time.start(at, () => void batches.add({ timeout }))
  await time.advance(4_000)
  assert.deepEqual(sentAt, [6, 120, 300, 2_005])
})

test('splits a batch until it has found the item that the database refuses', async () => {
  const connect = () => Promise.reject(Object.assign(new Error('invalid byte'), { code: '22021' }))
  const database = new Database({ totalCount: 0, waitingCount: 0, connect, on: () => undefined }, undefined)
  const batches = new Batches<ReturnType<typeof item>, string>(0, async (items) => {
    const names = items.map(({ name }) => name)
    if (names.includes('b'))
      await database.ask({ purpose: '', text: '', values: [], timeout: HOUR_MS, create: '' })
    return names
  })
  const results = ['a', 'b', 'c'].map((name) => batches.add(item(name)).catch((error: Error) => error.name))
  assert.deepEqual(await Promise.all(results), ['a', 'StoreRefused', 'c'])
})
