/** Subjects within a topic, iterators, and subscriptions that come before what follows them. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import type { Messages, MessagesOptions } from '../../../../src/links/types.ts'
import { type LinkProcess, LinkWorld } from '../../../support/link-world.ts'
import { MiB, numbers, pair, tally } from '../scene.ts'

const SHARED = { share: '/run/folkmoot' }

function publish(
  from: LinkProcess,
  subject: unknown,
  payload: unknown = '',
  headers?: Record<string, string>,
) {
  void from.links.sender.publish('orders', payload, from.host.world.members, {
    subject: subject as string,
    headers,
  })
}

const messagesOf = (process: LinkProcess, options?: MessagesOptions) =>
  process.links.receiver.messages('orders', options)

/** The texts until the end, and then the error. */
async function readAll(messages: Messages): Promise<string[]> {
  const texts: string[] = []
  try {
    for await (const message of messages) texts.push(message.text().slice(0, 8))
  } catch (error) {
    texts.push(String(error))
  }
  return texts
}

test('delivers to the subscriptions that a plain search finds, oldest first, while they change', async () => {
  const { world, a, b } = await pair()
  const { random } = world
  const nameOf = (min: number) =>
    numbers(min + random.below(3))
      .map(() => ['a', 'ü', '😀', '*'][random.below(4)])
      .join('')
  const open = new Map<string, { subject?: string; prefix?: string; close(): void }>()
  await world.outcome(b.subscribe('orders', () => undefined).ready)
  for (const id of numbers(600)) {
    const filter = [{}, { subject: nameOf(1) }, { subject: nameOf(1) }, { prefix: nameOf(0) }][
      random.below(4)
    ]
    open.set(id, {
      ...filter,
      ...b.subscribe('orders', ({ subject }) => b.log.push(`${id} ${subject}`), filter),
    })
    const closed = [...open.keys()][random.below(40)]
    open.get(closed)?.close()
    open.delete(closed)
    const subject = random.below(8) === 0 ? undefined : nameOf(1)
    const expected = [...open].filter(([, one]) =>
      one.prefix === undefined ? (one.subject ?? subject) === subject : subject?.startsWith(one.prefix),
    )
    publish(a, subject)
    await world.run(2)
    assert.deepEqual(
      b.log.splice(0),
      expected.map(([one]) => `${one} ${subject}`),
    )
  }
})

test('keeps subject, headers and order in any chunks, and with large payloads', async () => {
  const { world, a, b } = await pair()
  const subjects = ['\ufeffeu', undefined, `${'ü'.repeat(127)}!`, '__proto__', undefined, 'last']
  const seen: unknown[] = []
  await world.outcome(
    b.subscribe('orders', ({ subject, headers }) => seen.push([subject, headers.index])).ready,
  )
  for (const [chunkBytes, bytes] of [
    [7, 20],
    [65_536, 70_000],
  ]) {
    world.chunkBytes = chunkBytes
    for (const [i, subject] of subjects.entries())
      publish(a, subject, 'x'.repeat(bytes), i < 3 ? { index: `${i}` } : {})
    await world.run(100)
    assert.deepEqual(
      seen.splice(0),
      subjects.map((subject, i) => [subject, i < 3 ? `${i}` : undefined]),
    )
  }
})

test('rejects a bad subject or prefix, and subscribes to nothing then', async () => {
  const { a, b } = await pair()
  const { signal } = new AbortController()
  for (const bad of ['', 'ü'.repeat(128), '\ud800', 42, null, ['eu']] as string[]) {
    assert.throws(() => publish(a, bad), /InvalidArgument: publish: the subject must be/)
    assert.throws(
      () => b.subscribe('orders', () => 0, { subject: bad }),
      /InvalidArgument: subscribe: the subject/,
    )
    if (bad !== '')
      assert.throws(() => messagesOf(b, { prefix: bad, signal }), /InvalidArgument: messages: the prefix/)
  }
  assert.throws(() => messagesOf(b, { subject: 'eu', prefix: 'e' }), /not both/)
  assert.throws(() => messagesOf(b, { buffer: 0 }), /InvalidArgument: messages: the buffer/)
  assert.equal(b.links.receiver.isSubscribed('orders'), false)
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
})

test('sends nothing for a further subject', async () => {
  const { world, b } = await pair()
  b.subscribe('orders', () => undefined, { subject: 'first' })
  await world.run(1_000)
  const sent = b.stats['links.sent.bytes']
  for (const subject of numbers(1_000)) b.subscribe('orders', () => undefined, { subject })
  await world.run(1_000)
  assert.equal(b.stats['links.sent.bytes'], sent)
})

test('passes a request to the oldest handler without a filter, and never to an iterator', async () => {
  const { world, a, b, result } = await pair()
  const messages = messagesOf(b)
  b.subscribe('orders', () => 'filtered', { prefix: '' })
  assert.equal(await result(a.request('b', 'orders')), 'no-subscriber')
  const [first] = ['first', 'second'].map((name) => b.subscribe('orders', () => name))
  assert.equal(await result(a.request('b', 'orders')), 'first')
  first.close()
  assert.equal(await result(a.request('b', 'orders')), 'second')
  await world.outcome(b.links.close(new Error('the end')))
  assert.deepEqual(await readAll(messages), [])
})

test('sends requests only to the processes of a share that can answer them, as that changes', async () => {
  const world = new LinkWorld()
  const [a, listener] = [world.add('a'), world.add('b', SHARED)]
  const [filtered, responder] = [listener.host.attach(), listener.host.attach()]
  const ask = () =>
    tally(
      world,
      numbers(30).map((key) => a.request('b', 'orders', '', key.endsWith('0') ? {} : { key })),
    )
  messagesOf(listener)
  filtered.subscribe('orders', () => 'filtered', { subject: 'eu' })
  messagesOf(responder)
  const answering = responder.subscribe('orders', () => 'responder')
  assert.deepEqual(await ask(), { responder: 30 })
  answering.close()
  await world.outcome(listener.subscribe('orders', () => 'listener').ready)
  await world.run(10)
  assert.deepEqual(await ask(), { listener: 30 })
})

test('ends a stalled iterator after its buffer, and delays no other', async () => {
  const { world, a, b } = await pair()
  const controller = new AbortController()
  const stalled = messagesOf(b, { buffer: 3 })
  const prompt = messagesOf(b, { buffer: 1, signal: controller.signal })
  const read = readAll(prompt)
  // A reader needs a few microtasks for each message.
  world.microtasks = 2_000
  await world.outcome(prompt.ready)
  for (const text of numbers(200)) publish(a, undefined, text)
  await world.run(10)
  controller.abort()
  assert.deepEqual(await read, numbers(200))
  const overflow =
    'SubscriptionOverflow: messages: 197 messages overflowed the buffer, so the iterator has ended'
  assert.deepEqual(await readAll(stalled), ['0', '1', '2', overflow])
  assert.deepEqual(b.log, [])
  assert.equal(b.links.memory.bytes, 0)
  assert.equal(b.links.receiver.isSubscribed('orders'), false)
})

test('counts unread messages in the budget, and takes them from the iterators that have the most', async () => {
  const { world, a, b } = await pair({ messagingMemoryLimit: 64 * MiB })
  const small = messagesOf(b, { subject: 'small' })
  const abandoned = numbers(20).map((subject) => messagesOf(b, { subject }))
  await world.outcome(small.ready)
  publish(a, 'small', 'kept')
  for (const subject of numbers(200)) {
    publish(a, String(Math.floor(Number(subject) / 10)), new Uint8Array(MiB))
    await world.run(10)
    assert.ok(b.stats['links.memory.used.bytes'] < 18 * MiB)
  }
  assert.ok(b.stats['links.memory.used.bytes'] > 7 * MiB)
  assert.equal((await small.next()).value.text(), 'kept')
  for (const messages of abandoned)
    assert.match(String((await readAll(messages)).at(-1)), /^SubscriptionOverflow/)
  assert.deepEqual(b.log, [])
  assert.equal(b.links.memory.bytes, 0)
})

test('leaves nothing behind of 10,000 iterators that have ended in every way', async () => {
  const { world, a, b } = await pair()
  const [lasting, aborted] = [new AbortController(), new AbortController()]
  const all = numbers(10_000).map((subject, i) =>
    messagesOf(b, { subject, signal: i % 2 ? lasting.signal : aborted.signal }),
  )
  await world.outcome(all[0].ready)
  for (const subject of numbers(1_000)) publish(a, subject)
  await world.run(10)
  const pending = all.slice(1_000).map((messages) => messages.next())
  aborted.abort()
  for (const messages of all) await messages[Symbol.asyncDispose]()
  assert.ok((await Promise.all(pending)).every(({ done }) => done))
  assert.equal((await messagesOf(b, { signal: aborted.signal }).next()).done, true)
  await world.run(10)
  const listeners = [lasting, aborted].flatMap(({ signal }) => getEventListeners(signal, 'abort'))
  assert.deepEqual(listeners, [])
  assert.equal(b.links.memory.bytes, 0)
  assert.equal(a.links.describe()[0].topics, 1)
})

/** `b` publishes on the topic that a request names. The way from `a` to `b` for subscriptions is slow. */
async function replying() {
  const scene = await pair()
  const { world, a, b } = scene
  b.subscribe('ask', (message) => void b.publish(message.text(), message.text()))
  void b.publish('unknown')
  await world.run(100)
  world.connections[1].other.extraDelay = 300
  return { ...scene, ask: (topic: string) => world.outcome(a.request('b', 'ask', topic)) }
}

test('knows the subscriptions that a caller has made before, and still skips other topics', async () => {
  const { world, a, b, ask } = await replying()
  a.record('inbox')
  const from = world.now
  await ask('inbox')
  assert.equal(world.now - from, 2)
  const sent = b.stats['links.sent.bytes']
  void b.publish('other', 'x'.repeat(1_000))
  await world.run(2_000)
  assert.deepEqual(a.log, ['inbox'])
  assert.ok(b.stats['links.sent.bytes'] - sent < 1_000)
})

test('keeps a topic that was subscribed again while its removal was on the way, and forgets one that was closed', async () => {
  const { world, a, b, ask } = await replying()
  const first = a.record('inbox')
  await world.run(1_000)
  first.close()
  await world.run(200)
  a.record('inbox')
  const brief = a.record('brief')
  await ask('inbox')
  brief.close()
  await world.run(150)
  await ask('inbox')
  await world.run(2_000)
  const { topics } = b.links.describe()[0]
  assert.deepEqual(a.log, ['inbox', 'inbox'])
  assert.equal(topics, 1)
})

test('knows more new topics than a window holds, also after being blocked', async () => {
  const { world, a, b, ask } = await replying()
  b.block()
  for (const topic of numbers(20_000)) a.record(topic)
  await world.run(1_500)
  void world.sleep(100).then(() => b.unblock())
  await ask('19999')
  await world.run(2_000)
  assert.deepEqual(
    a.log.filter((text) => text !== 'lost'),
    ['19999'],
  )
})
