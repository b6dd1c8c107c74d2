import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import type { Message } from '../../../../src/links/types.ts'
import { LinkWorld } from '../../../support/link-world.ts'
import { MiB, never, numbers, pair } from '../scene.ts'

test('delivers to all handlers of the subscribers, in order, and sends nothing to others', async () => {
  const { world, a, b } = await pair()
  const c = world.add('c')
  for (const one of [a, b, b]) one.record('news')
  await world.run(10)
  const texts = ['small', 'x'.repeat(200_000), 'after the large one']
  for (const text of texts) void a.publish('news', text)
  await world.run(2_000)
  assert.deepEqual(a.log, texts)
  assert.deepEqual(
    b.log,
    texts.flatMap((text) => [text, text]),
  )
  assert.ok(c.stats['links.received.bytes'] < 100)
})

test('dials no link for a member that only subscribes, and sets no timer', async () => {
  const world = new LinkWorld()
  const [a] = [world.add('a'), world.add('b')]
  await a.record('news').ready
  await world.run(10_000)
  assert.equal(world.connections.length, 0)
  assert.equal(a.links.isActive, false)
})

test('delivers what is published after ready, and nothing after close', async () => {
  const { world, a, b } = await pair()
  const subscription = b.record('news')
  await world.outcome(subscription.ready)
  void a.publish('news', 'first')
  await world.run(10)
  subscription.close()
  subscription.close()
  void a.publish('news', 'second')
  await world.run(10)
  const received = b.stats['links.received.bytes']
  void a.publish('news', 'x'.repeat(1_000))
  await world.run(10)
  assert.deepEqual(b.log, ['first'])
  assert.equal(b.stats['links.received.bytes'], received)
})

test('delivers a message with a name, and to itself, without waiting for ready', async () => {
  const { world, a, b } = await pair()
  b.record('news')
  void a.publish('news', 'named', 'b')
  void b.publish('echo')
  await world.run(10)
  b.record('own')
  void b.publish('own', 'own')
  await world.run(10)
  assert.deepEqual(b.log, ['named', 'own'])
})

for (const how of ['stays open', 'breaks before', 'breaks after']) {
  test(`reports what a blocked publisher has skipped after ready, if its link ${how}`, async () => {
    const { world, a, b } = await pair()
    a.block()
    if (how === 'breaks before') world.connections[0].other.reset()
    await world.run(10)
    const { ready } = b.record('news')
    await world.run(10)
    if (how === 'breaks after') world.connections[0].other.reset()
    await world.outcome(ready, 1_100)
    await world.run(10)
    void a.publish('news', 'skipped')
    a.unblock()
    await world.run(1_000)
    assert.deepEqual(b.log, ['lost'])
  })
}

test('lets other tasks run during a loop that awaits publish', async () => {
  const world = new LinkWorld()
  const a = world.add('a')
  for (const [payload, limit] of [
    ['', 1_024],
    [new Uint8Array(MiB), 1],
  ] as const) {
    let calls = 0
    void (async () => {
      while (calls++ < 2_000) await a.publish('nobody', payload)
    })()
    await new Promise(setImmediate)
    assert.equal(calls, limit)
    calls = 2_000
  }
})

test('reports the error of a handler, and calls the others', async () => {
  const { world, a, b } = await pair()
  const error = new Error('failed')
  b.subscribe('news', () => Promise.reject(error))
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'text')
  await world.run(10)
  assert.deepEqual(b.log, ['text'])
  assert.deepEqual(b.failures, [['news', 'threw', error]])
})

test('gives each handler a payload of its own, which it may change or transfer', async () => {
  const { world, a, b, result } = await pair()
  const texts = ['', 'small', 'x'.repeat(5_000), 'y'.repeat(200_000)]
  const kept: Message[] = []
  const transfer = ({ payload }: Pick<Message, 'payload'>) => {
    assert.equal(payload.buffer.byteLength, payload.length)
    structuredClone(payload, { transfer: [payload.buffer as ArrayBuffer] })
  }
  b.subscribe('news', ({ payload }) => payload.fill(0))
  b.subscribe('news', (message) => kept.push(message))
  b.subscribe('news', transfer)
  for (const text of [...texts, ...texts]) void a.publish('news', text, 'b')
  const replies = [...texts, ...texts].map(async (text) => {
    const reply = await a.request('b', 'echo', text)
    const isIntact = reply.text() === text
    transfer(reply)
    return isIntact
  })
  assert.deepEqual(await world.outcome(Promise.all(replies)), Array(8).fill(true))
  await world.run(100)
  assert.deepEqual(
    kept.map((message) => message.text()),
    [...texts, ...texts],
  )
  assert.deepEqual(b.failures, [])
  assert.equal(await result(world.add('c').request('b', 'echo', 'new link')), 'new link')
})

test('keeps the bytes of text and of near-text exact, also in a clone, a spread and a log', async () => {
  const { world, a, b } = await pair()
  const payloads = ['{"a":1}', 'caf\u00e9 \u{1f600}', 'a\ufffd', 'a\ufeff\0', '\ufeffa']
    .map((text) => new Uint8Array(Buffer.from(text)))
    .concat([
      Uint8Array.of(0x61, 0xff),
      Uint8Array.of(0x61, 0xed, 0xa0, 0x80),
      Uint8Array.of(0x61, 0xc0, 0x80),
    ])
  const kept: Message[] = []
  for (let i = 0; i < 4; i++) b.subscribe('news', (message) => kept.push(message))
  for (const payload of payloads) void a.publish('news', payload, 'b')
  await world.run(100)
  for (const [i, payload] of payloads.entries()) {
    const [cloned, spread, logged, changed] = kept.slice(4 * i)
    assert.deepEqual(structuredClone(cloned).payload, payload)
    assert.deepEqual({ ...spread }.payload, payload)
    assert.ok(inspect(logged).includes(`payload: Uint8Array(${payload.length})`), inspect(logged))
    changed.payload.fill(0x78)
    assert.equal(changed.text(), 'x'.repeat(payload.length))
  }
})

test('lets a slow subscriber set the pace, without loss and without delay for other topics', async () => {
  const { world, a, b, result } = await pair()
  let handled = 0
  let busyUntil = 0
  // One message in 5 ms, however many handlers run.
  const slow = b.subscribe('slow', async () => {
    busyUntil = Math.max(busyUntil, world.now) + 5
    await world.sleep(busyUntil - world.now)
    handled += 1
  })
  await world.outcome(slow.ready)
  let longestWait = 0
  const payload = new Uint8Array(16_000)
  const publishing = (async () => {
    for (let i = 0; i < 2_500; i++) {
      const from = world.now
      await a.publish('slow', payload)
      longestWait = Math.max(longestWait, world.now - from)
    }
  })()
  await world.run(3_000)
  const from = world.now
  assert.equal(await result(a.request('b', 'echo', 'fast')), 'fast')
  assert.equal(world.now - from, 2)
  assert.ok(a.stats['links.queued.bytes'] < 2 * MiB && b.stats['links.held.bytes'] < 20 * MiB)
  await world.outcome(publishing)
  await world.run(10_000)
  assert.equal(handled, 2_500)
  assert.deepEqual(b.log, [])
  assert.ok(longestWait < 100)
})

test('serves other topics between the calls of a slow synchronous handler', async () => {
  const { world, a, b } = await pair()
  let handled = 0
  b.subscribe('slow', () => {
    handled += 1
    b.busyMs += 1
  })
  b.subscribe('count', () => String(handled))
  for (const text of numbers(5_000)) void a.publish('slow', text, 'b')
  const reply = await world.outcome(a.request('b', 'count'))
  assert.ok(!(reply instanceof Error) && Number(reply.text()) < 50)
  await world.run(100)
  assert.equal(handled, 5_000)
})

test('keeps other topics working while one is stalled and its queue is full', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('stalled', never)
  let handled = 0
  await world.outcome(b.subscribe('bulk', () => handled++).ready)
  const payload = new Uint8Array(MiB)
  for (const topic of ['stalled', 'bulk']) {
    await world.outcome(
      (async () => {
        for (let i = 0; i < 70; i++) await a.publish(topic, payload)
      })(),
    )
    await world.run(5_000)
  }
  assert.equal(await result(a.request('b', 'echo', 'ok')), 'ok')
  assert.equal(handled, 70)
  assert.equal(await result(a.request('b', 'stalled')), 'full')
})

test('waits at most two seconds for a blocked subscriber, and reports the gap to it', async () => {
  const { world, a, b } = await pair()
  const c = world.add('c')
  for (const one of [b, c]) one.subscribe('news', ({ payload }) => one.log.push(String(payload[0])))
  await world.run(10)
  b.block()
  const from = world.now
  await world.outcome(
    (async () => {
      for (let i = 0; i < 60; i++) await a.publish('news', new Uint8Array(MiB).fill(i, 0, 1))
    })(),
  )
  assert.ok(world.now - from > 1_000 && world.now - from < 2_000)
  assert.ok(a.stats['links.queued.bytes'] < 34 * MiB)
  await world.run(15_000)
  b.unblock()
  await world.run(1_000)
  void a.publish('news', Uint8Array.of(60))
  await world.run(10)
  assert.deepEqual(b.log, [...numbers(33), 'lost', '60'])
  assert.deepEqual(c.log, numbers(61))
})

test('bounds the queues of the process, counts a shared message once, and spares healthy peers', async () => {
  const { world, a, result } = await pair()
  const names = numbers(10)
  for (const name of names) world.add(name).block()
  const payload = new Uint8Array(8 * MiB)
  void a.publish('news', payload)
  assert.ok(a.stats['links.queued.bytes'] < 9 * MiB)
  for (const name of names) for (let i = 0; i < 4; i++) void a.publish(`topic ${i}`, payload, name)
  assert.ok(a.stats['links.queued.bytes'] < 265 * MiB && a.stats['links.messages.dropped'] > 0)
  await world.run(10)
  assert.equal(await result(a.request('b', 'echo', 'ok')), 'ok')
  for (const name of names) world.list(name, 'failed')
  assert.equal(a.stats['links.queued.bytes'], 0)
})

test('reports a gap before the messages that waited, and sends a partial message again', async () => {
  const { world, a, b } = await pair()
  b.subscribe('news', ({ payload }) => b.log.push(String(payload.length)))
  await world.run(10)
  for (const size of [1, 4 * MiB, 2]) void a.publish('news', new Uint8Array(size))
  await world.run(0.5)
  world.connections[0].other.reset()
  await world.run(1_000)
  assert.deepEqual(b.log, ['lost', String(4 * MiB), '2'])
})

test('reports a gap if the link breaks inside the last fragment of a message', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  let remaining = 4 * 65_536
  world.tamper = (bytes, from) => {
    if (from !== world.connections[0]) return bytes
    const passed = bytes.subarray(0, Math.max(0, remaining))
    remaining -= bytes.length
    return passed
  }
  void a.publish('news', new Uint8Array(4 * 65_536))
  await world.run(100)
  world.connections[0].reset()
  await world.run(1_000)
  assert.deepEqual(b.log, ['lost'])
})

test('frees a message only when no queue and no socket needs it', async () => {
  for (const [how, bytes] of [
    ['blocked', 2 * MiB],
    ['backed up', 5_000],
    ['backed up', 30_000],
    ['backed up', 100_000],
    ['backed up and failed', 2 * MiB],
  ] as const) {
    const { world, a, b } = await pair()
    const c = world.add('c')
    const text = 'x'.repeat(bytes)
    for (const one of [a, b, c])
      one.subscribe('news', (message) => one.log.push(String(message.text() === text)))
    await world.run(10)
    if (how === 'blocked') b.block()
    else world.connections[0].isBackedUp = true
    const late = world.connections[0]
    const written: Uint8Array[] = []
    const write = late.write.bind(late)
    late.write = (bytes) => write(written[written.push(bytes) - 1])
    void a.publish('news', text)
    await world.run(1)
    if (how === 'backed up and failed') world.list('b', 'failed')
    await world.run(50)
    b.unblock()
    await world.run(1_000)
    assert.deepEqual(a.log, ['true'], how)
    assert.deepEqual(b.log, how.includes('failed') ? [] : ['true'], how)
    assert.deepEqual(c.log, ['true'], how)
    assert.ok(!Buffer.concat(written).includes(Buffer.alloc(100, 0xdd)), how)
  }
})

test('reports no gap if a link breaks after everything was read', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'first')
  await world.run(1_000)
  world.connections[0].reset()
  void a.publish('news', 'second')
  await world.run(1_000)
  assert.deepEqual(b.log, ['first', 'second'])
})

test('ignores a late message on a link that its sender has replaced', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  world.delay = 3_000
  void a.publish('news', 'late')
  await world.run(1)
  world.connections[0].reset()
  world.delay = 1
  void a.publish('news', 'next')
  await world.run(5_000)
  assert.deepEqual(b.log, ['lost', 'next'])
})

test('reports a gap to a member that returns after a failure, without a further message', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  await world.run(1_000)
  world.list('b', 'failed')
  void a.publish('news', 'missed')
  await world.run(400_000)
  world.list('b', 'alive')
  await world.run(100)
  assert.deepEqual(b.log, ['lost'])
})

test('reports a gap after a failure also if no link was open before it', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a'), world.add('b')]
  b.record('news')
  world.list('b', 'failed')
  void a.publish('news', 'missed')
  await world.run(1_000)
  world.list('b', 'alive')
  await world.run(100)
  assert.deepEqual(b.log, ['lost'])
})

test('keeps the link of a blocked subscriber for a full window of empty messages on a long topic', async () => {
  const { world, a, b } = await pair()
  const topic = 'x'.repeat(255)
  await world.outcome(b.record(topic).ready)
  b.block()
  for (let i = 0; i < 17_000; i++) void a.publish(topic)
  await world.run(100)
  b.unblock()
  await world.run(1_000)
  assert.equal(b.log.length, 17_000)
  assert.equal(b.log.includes('lost'), false)
})

test('opens the links of a first publish in groups, which unresponsive members cannot occupy', async () => {
  const world = new LinkWorld()
  const a = world.add('a')
  const others = numbers(100).map((name) => world.add(name))
  for (const one of others) one.record('news')
  for (const one of others.slice(0, 40)) one.block()
  void a.publish('news', 'text')
  await world.run(100)
  assert.equal(world.connections.length, 32)
  assert.ok(!((await world.outcome(a.request('99', 'news', 'request'), 20)) instanceof Error))
  await world.run(1_000)
  assert.equal(others.filter(({ log }) => log.includes('text')).length, 60)
})

test('closes a link after five minutes without use, and then needs no timer', async () => {
  const { world, a, b } = await pair()
  await world.run(299_000)
  assert.equal(world.openConnections.length, 1)
  await world.run(3_000)
  assert.equal(world.openConnections.length, 0)
  assert.equal(a.links.isActive, false)
  assert.equal(b.links.isActive, false)
})
