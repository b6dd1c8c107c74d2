/** The limits of `messages()`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { SubscriptionOverflow } from '../../../../src/errors/errors.ts'
import { encodeFrame, FRAME } from '../../../../src/links/frames/protocol.ts'
import type { Messages } from '../../../../src/links/types.ts'
import { numbers } from '../scene.ts'
import { accepted } from '../scripted.ts'

/** Each counts 1,000 bytes. */
const messages = (topic: string, count: number) =>
  numbers(count).map((text) => `message ${topic} =${text.padEnd(359)}`)

/** Reads in the background. */
function read(iterator: Messages, work = (): unknown => undefined) {
  const reader = { count: 0, dropped: 0 }
  const loop = async () => {
    for await (const message of iterator) {
      assert.equal(Number(message.text()), reader.count++)
      work()
    }
  }
  loop().catch((error: unknown) => {
    assert.ok(error instanceof SubscriptionOverflow)
    reader.dropped = error.count
  })
  return reader
}

for (const [buffer, sent, count] of [
  [3, 3, 3],
  [3, 4, 3],
  [3, 6, 3],
  [99, 10, 10],
  [99, 11, 10],
])
  test(`yields ${count} of ${sent} unread messages with a buffer of ${buffer} and room for 10`, async () => {
    const { a, link } = await accepted({ memoryLimitBytes: 80_000 })
    const iterator = a.links.receiver.messages('t', { buffer })
    await link.send(...messages('t', sent))
    assert.deepEqual(a.stats['links.memory.used.bytes'], count * 1_000)
    const reader = read(iterator)
    await setImmediate()
    assert.deepEqual(reader, { count, dropped: sent - count })
    assert.equal(a.stats['links.memory.used.bytes'], 0)
  })

for (const [backlogBytes, unread, expected] of [
  [0, [4, 7, 6, 3], [4, 0, 6, 3]],
  [0, [4, 7, 6, 2], [4, 7, 6, 2]],
  [0, [5, 4, 4, 4, 3], [0, 0, 4, 4, 3]],
  [75_000, [2, 3], [2, 0]],
] as const)
  test(`leaves ${expected} of ${unread} unread messages when one more arrives`, async () => {
    const { a, link } = await accepted({ memoryLimitBytes: 80_000 })
    const iterators = numbers(unread.length + 1).map((topic) => a.links.receiver.messages(topic))
    a.links.memory.backlog.bytes = backlogBytes
    await link.send(...[...unread, 1].flatMap((count, topic) => messages(String(topic), count)))
    const readers = iterators.map((one) => read(one))
    await setImmediate()
    assert.deepEqual(
      readers.map(({ count }) => count),
      [...expected, 1],
    )
  })

test('lets a busy reader pause after 10 ms, without ending it for its buffer', async () => {
  const { world, a, link, timeUntil } = await accepted()
  world.microtasks = 40
  const reader = read(a.links.receiver.messages('t', { buffer: 2 }), () => (a.busyMs += 5))
  link.write(Buffer.concat(numbers(12).map((text) => encodeFrame(FRAME.message, 0, 't', text))))
  const counts = new Set<number>()
  await timeUntil(() => counts.add(reader.count).has(12))
  assert.deepEqual([...counts], [0, 3, 6, 9, 12])
  assert.equal(reader.dropped, 0)
})

test('ends a reader that stops after a pause', async () => {
  const { a, link } = await accepted()
  const iterator = a.links.receiver.messages('t', { buffer: 2 })
  void iterator.next().then(() => {
    void iterator.next()
    a.busyMs += 10
    return iterator.next()
  })
  await link.send(...messages('t', 9))
  assert.equal(a.stats['links.memory.used.bytes'], 2_000)
  await iterator[Symbol.asyncDispose]()
  assert.equal(a.stats['links.memory.used.bytes'], 0)
})

test('still ends a reader that has kept up with an earlier burst', async () => {
  const { a, link } = await accepted()
  const iterator = a.links.receiver.messages('t', { buffer: 1 })
  void iterator.next().then(() => iterator.next())
  for (const isSubscribed of [true, false]) {
    await link.send(...messages('t', 3))
    assert.deepEqual(a.links.receiver.isSubscribed('t'), isSubscribed)
  }
})

test('keeps the order of reads across a pause', async () => {
  const { world, a, link, run } = await accepted()
  const iterator = a.links.receiver.messages('t')
  await link.send(...messages('t', 3))
  const reads = [iterator.next()]
  a.busyMs += 10
  reads.push(iterator.next())
  world.schedule.step(world.now)
  reads.push(iterator.next())
  await run()
  assert.deepEqual(
    (await Promise.all(reads)).map(({ value }) => Number(value.text())),
    [0, 1, 2],
  )
})

test('ends a busy reader that exceeds its memory', async () => {
  const { world, a, link } = await accepted({ memoryLimitBytes: 80_000 })
  world.microtasks = 40
  const reader = read(a.links.receiver.messages('t'), () => (a.busyMs += 10))
  await link.send(...messages('t', 18))
  assert.equal(reader.count + reader.dropped, 18)
  assert.ok(reader.dropped > 0)
})

test('yields nothing after return(), or after it has lost its messages to the memory limit', async () => {
  const { a, link } = await accepted({ memoryLimitBytes: 80_000 })
  const [returned, flooded] = ['t', 'u'].map((topic) => a.links.receiver.messages(topic))
  await link.send(...messages('t', 1))
  await returned.return()
  await link.send(...messages('u', 21))
  assert.equal((await returned.next()).done, true)
  assert.equal(a.stats['links.memory.used.bytes'], 0)
  await assert.rejects(flooded.next(), SubscriptionOverflow)
})

test('reports the messages that it drops after the shutdown has ended the iterator', async () => {
  const { a, link } = await accepted()
  const iterator = a.links.receiver.messages('t', { buffer: 1 })
  a.subscribe('stop', () => a.links.stopCalls(new Error()))
  await link.send(...messages('t', 3), 'message stop')
  const reader = read(iterator)
  await setImmediate()
  assert.deepEqual(reader, { count: 1, dropped: 2 })
})

test('counts a message once, and 16 bytes for each further iterator, however those let go of it', async () => {
  const { a, link } = await accepted()
  const [reader, returned] = [1, 2].map(() => a.links.receiver.messages('t'))
  const shortened = a.links.receiver.messages('t', { buffer: 1 })
  const used = () => a.stats['links.memory.used.bytes']
  await link.send(...messages('t', 2))
  assert.equal(used(), 2_000 + 3 * 16)
  await reader.next()
  assert.equal(used(), 2_000 + 2 * 16)
  await returned.return()
  assert.equal(used(), 2_000)
  await shortened.next()
  assert.equal(used(), 1_000)
})
