/** Dead connections, slow receivers and ends of a process: nothing is lost without a report. */
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { LinkWorld } from '../../support/link-world.ts'
import { KEY, MiB, NEW_KEY, never, pair, resultOf, WITH_KEY } from './scene.ts'

function dropFirstConnection({ connections: [end] }: LinkWorld): void {
  end.isDropped = end.other.isDropped = true
}

for (const [name, options] of Object.entries({ 'without keys': {}, 'with keys': WITH_KEY })) {
  test(`replaces a connection that has died silently within 10 s, ${name}`, async () => {
    const { world, a, b, result } = await pair(options)
    await world.outcome(b.record('news').ready)
    await world.run(60_000)
    dropFirstConnection(world)
    const from = world.now
    void a.publish('news', 'dropped')
    assert.equal(await result(a.request('b', 'echo', '', { timeout: 60_000 })), 'broken, may have run')
    void a.publish('news', 'next')
    assert.equal(await result(a.request('b', 'echo', 'ok')), 'ok')
    assert.deepEqual(b.log, ['lost', 'next'])
    assert.ok(world.now - from < 10_000)
    assert.equal(world.openConnections.length, 1)
  })

  test(`keeps the link of a receiver that is blocked for minutes, ${name}`, async () => {
    const { world, a, b, result } = await pair(options)
    await world.outcome(b.record('news').ready)
    b.block()
    void a.publish('news', 'waited')
    const request = a.request('b', 'echo', 'late', { timeout: 600_000 })
    await world.run(130_000)
    assert.ok(world.openConnections.length <= 2)
    b.unblock()
    assert.equal(await result(request), 'late')
    await world.run(10_000)
    assert.deepEqual(b.log, ['waited'])
    assert.deepEqual(world.openConnections, [world.connections[0]])
  })

  test(`keeps a link on which one fragment takes 16 s, ${name}`, async () => {
    const { world, a, b, result } = await pair(options)
    b.subscribe('upload', () => 'done')
    Object.assign(world, { bytesPerMs: 4, chunkBytes: 1_000 })
    assert.equal(
      await result(a.request('b', 'upload', new Uint8Array(100_000), { timeout: 300_000 })),
      'done',
    )
  })

  test(`reports the queued messages that a shutdown drops, ${name}`, async () => {
    const { world, a, b } = await pair(options)
    await world.outcome(b.subscribe('news', () => undefined).ready)
    for (let i = 0; i < 3; i++) void a.publish('news', new Uint8Array(MiB))
    await a.links.close(new Error())
    await world.run(100)
    assert.deepEqual(b.log, ['lost'])
  })
}

test('reports messages that were skipped because a dead connection hid a subscription', async () => {
  const { world, a, b } = await pair()
  await world.run(1_000)
  dropFirstConnection(world)
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'skipped')
  await world.run(10_000)
  assert.deepEqual(b.log, ['lost'])
})

test('reports a skipped message after a failure of any length', async () => {
  const { world, a, b } = await pair()
  await world.run(1_000)
  dropFirstConnection(world)
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'skipped')
  world.list('b', 'failed')
  await world.run(3_600_000)
  world.list('b', 'alive')
  await world.run(1_000)
  assert.deepEqual(b.log, ['lost'])
})

test('reports a skipped message if a key change retires the link that has a pending request', async () => {
  const { world, a, b } = await pair(WITH_KEY)
  for (const { host } of [a, b]) host.setKeys(NEW_KEY, KEY)
  b.subscribe('hang', never)
  a.request('b', 'hang', '', { timeout: 20_000 }).catch(() => undefined)
  await world.run(1_000)
  a.block()
  const { ready } = b.record('news')
  await world.run(10)
  b.host.setKeys(NEW_KEY)
  await world.outcome(ready)
  await world.run(10)
  void a.publish('news', 'skipped')
  a.unblock()
  await world.run(1_000)
  assert.deepEqual(b.log, ['lost'])
})

for (const cause of ['handlers that take 3 s', 'a path of 1 Mbit/s']) {
  test(`paces an awaiting publisher, and loses nothing, with ${cause}`, async () => {
    const { world, a, b } = await pair()
    let handled = 0
    const subscription = b.subscribe('jobs', () => {
      handled += 1
      return cause.startsWith('handlers') ? world.sleep(3_000) : undefined
    })
    await world.outcome(subscription.ready)
    if (cause.startsWith('a path')) Object.assign(world, { bytesPerMs: 125, chunkBytes: 16_384 })
    const payload = new Uint8Array(10_000)
    const publish = async () => {
      for (let i = 0; i < 6_000; i++) await a.publish('jobs', payload)
    }
    await world.outcome(publish())
    await world.run(300_000, () => handled === 6_000)
    assert.equal(handled, 6_000)
    assert.deepEqual(b.log, [])
  })
}

test('sends all queued messages to a slow subscriber before it has finished', async () => {
  const { world, a, b } = await pair()
  let handled = 0
  await world.outcome(b.subscribe('rows', () => world.sleep(2_000).then(() => handled++)).ready)
  for (let i = 0; i < 8_000; i++) void a.publish('rows', 'x'.repeat(1_000))
  await world.outcome(a.links.ending.finishSending())
  await a.links.close(new Error())
  await world.run(60_000)
  assert.equal(handled, 8_000)
  assert.deepEqual(b.log, [])
})

test('reports nothing if a link breaks after its messages were confirmed', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'confirmed')
  await world.run(2_000)
  world.connections[0].reset()
  await world.run(60_000)
  assert.deepEqual(b.log, ['confirmed'])
})

test('reports a link that ends without a goodbye, if its sender does not return', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  void a.publish('news', 'first')
  await world.run(100)
  void a.publish('news', 'never sent')
  a.kill()
  await world.run(3_100)
  assert.deepEqual(b.log, ['first', 'lost'])
})

test('ends the links of an old process at its restart, although their connections are silent', async () => {
  const { world, a, b, result } = await pair()
  b.subscribe('hang', never)
  const request = a.request('b', 'hang', '', { timeout: 60_000 })
  await world.run(100)
  a.links.onMemberRestarted('b', b.id)
  assert.equal(world.openConnections.length, 1)
  dropFirstConnection(world)
  a.links.onMemberRestarted('b', b.id + 1)
  b.links.onMemberRestarted('a', a.id + 1)
  assert.equal(await result(request), 'broken, may have run')
  assert.deepEqual(b.links.describe(), [])
  assert.ok(world.now < 200)
})

test('paces an awaiting publisher on a path with a round trip of 3 s', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a'), world.add('b')]
  world.delay = 1_500
  let received = 0
  b.subscribe('news', () => received++)
  await world.outcome(a.request('b', 'news', '', { timeout: 60_000 }))
  await world.run(10_000)
  const publishAll = async () => {
    for (let i = 0; i < 150; i++) await a.publish('news', new Uint8Array(MiB / 2))
  }
  await world.outcome(publishAll())
  await world.run(60_000)
  assert.equal(received, 151)
  assert.deepEqual(b.log, [])
})

test('uses a larger window on a long path, but not on a slow one', async () => {
  const measure = async (path: Partial<LinkWorld>) => {
    const world = Object.assign(new LinkWorld(), path)
    const [a, b] = [world.add('a'), world.add('b')]
    b.subscribe('small', () => undefined)
    b.subscribe('bulk', () => undefined)
    const send = (topic: string, bytes: number) =>
      a.request('b', topic, new Uint8Array(bytes), { timeout: 600_000 })
    const bulk = Promise.all(Array.from({ length: 30 }, () => send('bulk', MiB)))
    await world.run(600_000, () => b.stats['links.requests.received'] >= 15)
    const sentAt = world.now
    await world.outcome(send('small', 1))
    const smallMs = world.now - sentAt
    await world.outcome(bulk)
    return { smallMs, allMs: world.now }
  }
  assert.ok((await measure({ delay: 50 })).allMs < 1_500)
  assert.ok((await measure({ delay: 10, bytesPerMs: 1_024 })).smallMs < 1_400)
})

test('finds messages unsent while a live member cannot be reached', async () => {
  const { world, a, b } = await pair()
  await world.outcome(b.record('news').ready)
  b.host.stop()
  await world.run(100)
  void a.publish('news', 'queued')
  const { ending } = a.links
  let isOver = false
  void ending.finishSending().then(() => (isOver = true))
  await world.run(20_000)
  assert.equal(isOver, false)
  assert.equal(ending.waitsOnlyForUnreachable, true)
  assert.equal(ending.mayLackSince(world.now), true)
  const failedAt = world.now
  world.list('b', 'failed')
  await world.run(100)
  assert.equal(isOver, true)
  assert.equal(ending.mayLackSince(failedAt), true)
  assert.equal(ending.mayLackSince(world.now), false)
})

test('replaces the link when only the port of a member changes', async () => {
  const { world } = await pair()
  world.list('b', 'alive', { port: 7 })
  assert.equal(world.connections[0].isClosed, true)
})

test('removes the abort listener of a request that has its response', async () => {
  const { a, result } = await pair()
  const { signal } = new AbortController()
  await result(a.request('b', 'echo', '', { signal }))
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
})

test('passes a gap on to the process that replaces the only one of a share', async () => {
  const world = new LinkWorld()
  const [a, old] = [world.add('a'), world.add('web', { share: 'web' })]
  await world.outcome(old.record('news').ready)
  void a.publish('news', 'first')
  await world.run(5_000)
  a.block()
  const next = old.host.attach()
  old.kill()
  world.list('web', 'failed')
  a.unblock()
  await world.run(5_000)
  next.record('news')
  void a.publish('news', 'missed')
  world.list('web', 'alive')
  await world.run(5_000)
  assert.deepEqual(next.log, ['lost'])
})

test('addresses each process of a share, and fails at once for one that has exited', async () => {
  const world = new LinkWorld()
  const [a, first] = [world.add('a'), world.add('web', { share: 'web' })]
  const all = [first, first.host.attach(), first.host.attach()]
  for (const one of all) one.subscribe('who', () => String(one.id))
  const ask = async ({ id }: { id: number }) =>
    resultOf(await world.outcome(a.links.sender.request({ name: 'web', process: id }, 'who', '')))
  for (const one of all) assert.equal(await ask(one), String(one.id))
  all[1].kill()
  await world.run(10)
  assert.equal(await ask(all[1]), 'not-alive')
  assert.equal(await ask({ id: 7 }), 'not-alive')
  assert.ok(world.now < 200)
})

test('dials again at a restart if the handshake has hung', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a'), world.add('b')]
  b.subscribe('echo', ({ payload }) => payload)
  const request = a.request('b', 'echo', 'ok')
  await world.run(100, () => world.connections.length > 0)
  dropFirstConnection(world)
  await world.run(1_000)
  a.links.onMemberRestarted('b', b.id)
  assert.equal(resultOf(await world.outcome(request)), 'ok')
})

test('replaces a connection that dies before the greeting within 10 s', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a'), world.add('b')]
  b.record('news')
  void a.publish('news', 'first')
  await world.run(100, () => world.connections.length > 0)
  dropFirstConnection(world)
  await world.run(10_000)
  assert.deepEqual(b.log, ['first'])
})
