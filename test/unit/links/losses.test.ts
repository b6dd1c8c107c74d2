/** Dead connections, slow receivers and ends of a process: nothing is lost without a report. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LinkWorld } from '../../helpers/link-world.ts'
import { KEY, MiB, NEW_KEY, never, pair, WITH_KEY } from './scene.ts'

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
    assert.deepEqual(
      [b.log, world.now - from < 10_000, world.openConnections.length],
      [['lost', 'next'], true, 1],
    )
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
    assert.deepEqual([b.log, world.openConnections], [['waited'], [world.connections[0]]])
  })

  test(`keeps a link on which one part takes 16 s, ${name}`, async () => {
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
  const { world, a, b } = await pair({ encryptionKeys: [NEW_KEY, KEY] })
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
    assert.deepEqual([handled, b.log], [6_000, []])
  })
}

test('sends all queued messages to a slow subscriber before it has finished', async () => {
  const { world, a, b } = await pair()
  let handled = 0
  await world.outcome(b.subscribe('rows', () => world.sleep(2_000).then(() => handled++)).ready)
  for (let i = 0; i < 8_000; i++) void a.publish('rows', 'x'.repeat(1_000))
  await world.outcome(a.links.finish())
  await a.links.close(new Error())
  await world.run(60_000)
  assert.deepEqual([handled, b.log], [8_000, []])
})
