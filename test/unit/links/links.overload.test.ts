/** Valid traffic beyond the limits, and many topics, handlers and requests. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { MiB, never, numbers, pair, tally } from './scene.ts'

test('fails large requests beyond the limit of their sender before they run, and keeps the link', async () => {
  const { world, a, b } = await pair()
  const payload = new Uint8Array(16 * MiB)
  let started = 0
  const requests = []
  for (const topic of ['small', ...numbers(12)]) {
    b.subscribe(topic, () => {
      started += 1
      return world.sleep(5_000).then(() => 'done')
    })
    const request = a.request('b', topic, topic === 'small' ? '' : payload, { timeout: 60_000 })
    request.catch(() => undefined)
    requests.push(request)
    await world.run(100)
    assert.ok(b.stats['links.held.bytes'] <= 128 * MiB)
  }
  assert.deepEqual(await tally(world, requests), { done: 8, full: 5 })
  assert.equal(started, 8)
  assert.equal(world.connections.length, 1)
})

test('reports large messages beyond the limit as lost, before the next one of their topic', async () => {
  const { world, a, b } = await pair()
  const payload = new Uint8Array(16 * MiB)
  for (const topic of numbers(7)) b.subscribe(topic, never)
  b.record('news')
  for (const topic of [...numbers(7), 'news']) {
    void a.publish(topic, payload, 'b')
    await world.run(100)
  }
  void a.publish('news', 'small', 'b')
  await world.run(100)
  assert.deepEqual(b.log, ['lost', 'small'])
  assert.equal(world.connections.length, 1)
})

test('limits the running handlers of a sender on all topics, and spares other senders', async () => {
  const { world, a, b, result } = await pair()
  let running = 0
  let handled = 0
  for (const topic of numbers(100)) {
    b.subscribe(topic, async () => {
      running += 1
      await world.sleep(world.now < 5_000 ? 5_000 : 1)
      handled += 1
    })
  }
  for (let i = 0; i < 20_000; i++) void a.publish(String(i % 100), '', 'b')
  await world.run(100)
  assert.equal(running, 16_384)
  assert.equal(await result(world.add('c').request('b', 'echo', 'other')), 'other')
  assert.equal(await result(a.request('b', 'echo')), 'full')
  await world.run(10_000)
  assert.equal(handled, 20_000)
  assert.deepEqual(b.log, [])
  assert.equal(b.stats['links.held.bytes'], 0)
})

test('serves another sender between the calls of a flood on many topics', async () => {
  const { world, a, b, result } = await pair()
  const quiet = world.add('quiet')
  let handled = 0
  for (const topic of numbers(2_000)) {
    b.subscribe(topic, () => {
      handled += 1
      b.busyMs += 1
    })
  }
  b.subscribe('count', () => String(handled))
  assert.equal(await result(quiet.request('b', 'count')), '0')
  for (let i = 0; i < 6_000; i++) void a.publish(String(i % 2_000), '', 'b')
  const before = Number(await result(quiet.request('b', 'count')))
  assert.ok(before > 0 && before < 50, `${before} handlers ran first`)
  await world.run(100)
  assert.equal(handled, 6_000)
})

test('sends the topics of a receiver only to publishers', async () => {
  const { world, b, result } = await pair()
  for (const topic of numbers(20_000)) b.record(topic)
  const c = world.add('c')
  assert.equal(await result(c.request('b', 'echo', 'first')), 'first')
  await world.run(1_000)
  assert.ok(c.stats['links.received.bytes'] < 100)
  assert.equal(c.links.describe()[0].topics, 20_001)
  for (const topic of ['7', 'nobody', '19999']) void c.publish(topic, topic)
  await world.run(1_000)
  const sent = c.stats['links.sent.bytes']
  void c.publish('nobody', 'x'.repeat(1_000))
  await world.run(1_000)
  assert.deepEqual(b.log, ['7', '19999'])
  assert.equal(c.stats['links.sent.bytes'], sent)
})

test('keeps no history of subscriptions for a blocked publisher', async () => {
  const { world, a, b } = await pair()
  a.block()
  for (const round of numbers(5)) {
    for (const topic of numbers(10_000)) {
      const subscription = b.record(`${round} ${topic}`)
      if (topic === '0') await world.run(1)
      subscription.close()
    }
  }
  assert.ok(b.stats['links.queued.bytes'] < 1_000)
  b.record('news')
  a.unblock()
  await world.run(100)
  assert.equal(a.links.describe()[0].topics, 2)
})

test('forgets queued requests that have timed out', async () => {
  const { world, a, b } = await pair()
  b.block()
  void a.publish('echo', new Uint8Array(2 * MiB))
  await world.run(1_000)
  const before = a.stats['links.queued.bytes']
  assert.deepEqual(
    await tally(
      world,
      numbers(1_000).map(() => a.request('b', 'echo')),
    ),
    { timeout: 1_000 },
  )
  await world.run(1_000)
  assert.equal(a.stats['links.queued.bytes'], before)
})

test('adds one listener to a signal for all its requests, and removes it after the last', async () => {
  const { world, a } = await pair()
  const { signal } = new AbortController()
  const requests = numbers(100).map(() => a.request('b', 'echo', 'ok', { signal }))
  assert.equal(getEventListeners(signal, 'abort').length, 1)
  assert.deepEqual(await tally(world, requests), { ok: 100 })
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
})

test('visits pending requests a bounded number of times, however many deadlines pass', async () => {
  const { world, a, b } = await pair()
  const { requests } = a.links.sender
  const values = requests.values.bind(requests)
  let visits = 0
  requests.values = () => {
    visits += requests.size
    return values()
  }
  b.block()
  const pending = []
  for (let ms = 0; ms < 1_000; ms++) {
    for (let i = 0; i < 10; i++) pending.push(a.request('b', 'hang', '', { timeout: 1_000 }))
    await world.run(1)
  }
  await tally(world, pending)
  assert.ok(visits < 50 * pending.length, `${visits} visits`)
})

test('keeps the order of many handlers of a topic while some are closed', async () => {
  const { world, a, b } = await pair()
  const subscriptions = numbers(50_000).map((name) => b.subscribe('news', () => b.log.push(name)))
  for (const [index, { close }] of subscriptions.entries()) if (index % 10_000 !== 1) close()
  void a.publish('news', '', 'b')
  await world.run(10)
  assert.deepEqual(b.log, ['1', '10001', '20001', '30001', '40001'])
})
