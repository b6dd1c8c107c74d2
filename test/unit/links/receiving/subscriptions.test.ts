/** Subscriptions whose handlers do not finish, and publishers that do not confirm a subscription. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MiB, never, numbers, pair } from '../scene.ts'

for (const [limit, topics, count, bytes] of [
  ['handlers of a topic', 1, 1_024, 0],
  ['bytes of a topic', 1, 4, 8 * MiB],
  ['handlers of a sender', 16, 1_024, 0],
  ['held bytes of a sender', 15, 1, 8 * MiB],
] as const) {
  test(`takes the calls of closed subscriptions out of the ${limit}`, async () => {
    const { world, a, b, result } = await pair()
    const closing = numbers(topics).map((topic) => b.subscribe(topic, never))
    const payload = new Uint8Array(bytes)
    for (const topic of numbers(topics)) {
      for (let i = 0; i < count; i++) void a.publish(topic, payload, 'b')
      await world.run(100)
    }
    for (const subscription of closing) subscription.close()
    b.subscribe('0', async () => 'answered')
    assert.equal(await result(a.request('b', '0', new Uint8Array(2 * bytes))), 'answered')
    assert.ok(b.stats['links.held.bytes'] > topics * count * bytes)
  })
}

test('moves the backlog to a subscription of the topic that stays open', async () => {
  const { world, a, b } = await pair()
  const stuck = b.subscribe('news', never)
  b.subscribe('news', async (message) => b.log.push(message.text()))
  for (const text of numbers(3_000)) void a.publish('news', text, 'b')
  await world.run(2_000)
  assert.ok(b.log.length <= 1_024)
  stuck.close()
  await world.run(100)
  assert.deepEqual(b.log, numbers(3_000))
})

test('keeps the limit for the other subscription of the same function', async () => {
  const { world, a, b } = await pair()
  let calls = 0
  const handler = () => {
    calls += 1
    return never()
  }
  const [first] = [b.subscribe('news', handler), b.subscribe('news', handler)]
  for (const text of numbers(2_000)) void a.publish('news', text, 'b')
  await world.run(100)
  first.close()
  await world.run(100)
  assert.equal(calls, 512 + 1_024)
})

test('counts the calls of a topic whose handler closes its own subscription in a backlog', async () => {
  const { world, a, b } = await pair()
  const closing = b.subscribe('news', (message) => {
    if (message.text() === '1024') closing.close()
    return message.text() === '0' ? world.sleep(200) : never()
  })
  for (const text of numbers(1_025)) void a.publish('news', text, 'b')
  await world.run(100)
  let calls = 0
  b.subscribe('news', () => {
    calls += 1
    return never()
  })
  await world.run(200)
  for (const text of numbers(2_000)) void a.publish('news', text, 'b')
  await world.run(100)
  assert.equal(calls, 1_024)
})

test('answers the request of a closed subscription, waits for it, and then holds nothing', async () => {
  const { world, a, b, result } = await pair()
  const subscription = b.subscribe('slow', () => world.sleep(3_000).then(() => 'answered'))
  const request = a.request('b', 'slow')
  await world.run(100)
  subscription.close()
  const waits = [b.links.ending.handled(), b.links.ending.finishReceiving()]
  await world.outcome(Promise.race(waits))
  assert.ok(world.now > 3_000)
  await world.outcome(Promise.all(waits))
  assert.equal(await result(request), 'answered')
  assert.equal(b.stats['links.held.bytes'], 0)
})

test('aborts the request of a closed subscription, and reports each running call as cut once', async () => {
  const { world, a, b, result } = await pair()
  const signals: AbortSignal[] = []
  const subscription = b.subscribe('slow', ({ signal }) => {
    signals.push(signal)
    return never()
  })
  b.subscribe('slow', never)
  const request = a.request('b', 'slow')
  void a.publish('slow', '', 'b')
  await world.run(100)
  subscription.close()
  assert.equal(await result(request), 'timeout, may have run')
  await world.run(100)
  assert.equal(signals[0].aborted, true)
  b.links.receiver.inbox.cut()
  assert.deepEqual(
    b.failures.map(([topic, reason]) => `${topic} ${reason}`),
    ['slow cut', 'slow cut'],
  )
})

test('limits the memory of closed subscriptions in the process', async () => {
  const { world, a, b } = await pair()
  const payload = new Uint8Array(16 * MiB)
  for (let i = 0; i < 33; i++) {
    const subscription = b.subscribe('large', never)
    void a.publish('large', payload, 'b')
    await world.run(100)
    subscription.close()
  }
  assert.ok(b.stats['links.held.bytes'] <= 512 * MiB)
  assert.deepEqual(b.log, ['lost', 'lost'])
})

test('warns of a stuck topic after 30 s, once for all senders, and again after it has recovered', async () => {
  const { world, a, b } = await pair()
  const senders = [a, world.add('c')]
  for (const episode of [1, 2]) {
    b.stuck.length = 0
    const subscription = b.subscribe('news', never)
    for (const sender of senders) {
      for (const text of numbers(1_025)) void sender.publish('news', text, 'b')
      await world.run(1_000)
    }
    await world.run(27_000)
    assert.equal(b.stuck.length, 0)
    await world.run(3_000)
    assert.equal(b.stuck.length, 1, `episode ${episode}`)
    await world.run(100_000)
    assert.deepEqual(b.stuck, [['news', 'a', 1_024]])
    subscription.close()
    await world.run(100)
  }
})

test('warns of a stuck topic that gets only occasional requests', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('get', never)
  for (const text of numbers(1_024)) void a.publish('get', text, 'b')
  for (let i = 0; i < 6; i++) {
    assert.equal(await result(a.request('b', 'get')), 'full')
    await world.run(10_000)
  }
  assert.deepEqual(b.stuck, [['get', 'a', 1_024]])
})

test('names a topic with running handlers when their sender is at its limit', async () => {
  const { world, a, b } = await pair()
  for (const topic of numbers(17)) b.subscribe(topic, never)
  for (let i = 0; i < 16_384; i++) void a.publish(String(i % 17), '', 'b')
  await world.run(100)
  void a.publish('echo', '', 'b')
  await world.run(100_000)
  assert.deepEqual(b.stuck, [['0', 'a', 964]])
})

test('does not warn of a slow topic', async () => {
  const { world, a, b } = await pair()
  b.subscribe('news', () => world.sleep(25_000))
  for (const text of numbers(5_000)) void a.publish('news', text, 'b')
  await world.run(130_000)
  assert.deepEqual(b.stuck, [])
})

/** `a` publishes to `b`, and has let one `ready` time out. */
async function blockedPublisher() {
  const { world, a, b } = await pair()
  const waitFor = async (topic: string) => {
    const start = world.now
    await world.outcome(b.record(topic).ready)
    return world.now - start
  }
  void a.publish('other')
  await world.run(100)
  a.block()
  assert.ok((await waitFor('first')) >= 1_000)
  return { world, a, b, waitFor }
}

test('waits for a blocked publisher once, and again after it has confirmed', async () => {
  const { world, a, b, waitFor } = await blockedPublisher()
  for (const topic of numbers(5)) assert.ok((await waitFor(topic)) < 10)
  a.unblock()
  await world.run(100)
  a.block()
  assert.ok((await waitFor('first')) < 10)
  assert.ok((await waitFor('last')) >= 1_000)
  assert.deepEqual(b.log, [])
})

test('ends all waits for a blocked publisher with the first timeout', async () => {
  const { world, a, b } = await pair()
  await world.run(100)
  a.block()
  b.record('first')
  await world.run(900)
  await world.outcome(b.record('second').ready, 200)
})

test('shares the pending ready of a topic with a further subscription', async () => {
  const { world, a, b } = await pair()
  await world.run(100)
  b.subscribe('news', () => undefined)
  await world.outcome(b.record('news').ready.then(() => a.publish('news', 'after ready')))
  await world.run(100)
  assert.deepEqual(b.log, ['after ready'])
})

for (const how of ['stays', 'breaks']) {
  test(`reports what a publisher skips that ready has not waited for, if its link ${how}`, async () => {
    const { world, a, b, waitFor } = await blockedPublisher()
    await world.run(100)
    assert.ok((await waitFor('news')) < 10)
    void a.publish('news', 'skipped')
    if (how === 'breaks') world.openConnections[0].other.reset()
    a.unblock()
    await world.run(200)
    void a.publish('news', 'next')
    await world.run(100)
    assert.deepEqual(b.log, ['lost', 'next'])
  })
}

test('does not wait for the next link of a publisher that has not confirmed yet', async () => {
  const { world, a, b, waitFor } = await blockedPublisher()
  const [first] = world.openConnections
  first.isDropped = first.other.isDropped = true
  first.reset()
  // The publisher is blocked again as soon as its new link has asked for the topics.
  const inbound = () => [...b.links.receiver.links].filter(({ announcer }) => announcer !== undefined)
  a.unblock()
  void a.publish('other')
  await world.run(1_000, () => inbound().some(({ confirmedVersion }) => confirmedVersion === undefined))
  a.block()
  assert.ok(inbound().some(({ confirmedVersion }) => confirmedVersion === undefined))
  assert.ok((await waitFor('during')) < 10)
  // The confirmations of the new link do not make the dead one count again.
  a.unblock()
  await world.run(100)
  for (const topic of numbers(3)) assert.ok((await waitFor(topic)) < 10)
})
