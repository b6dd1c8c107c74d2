/** A busy link moves to a direct connection, or stays where it is. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { type LinkProcess, LinkWorld } from '../../../support/link-world.ts'
import { KEY, MiB, NEW_KEY, never, numbers, resultOf, WITH_KEY } from '../scene.ts'

const pathsOf = ({ links }: LinkProcess) => links.describe().map(({ path }) => path)

/** `stream()` publishes a numbered message each millisecond. */
async function scene(options: ClusterOptions = {}, ofReceiver: ClusterOptions = {}) {
  const world = new LinkWorld()
  world.busyMessages = () => 8
  const [a, b] = [world.add('a', options), world.add('b', { ...options, ...ofReceiver })]
  b.record('news')
  b.subscribe('echo', ({ payload }) => payload)
  let sent = 0
  const stream = async (count: number, isOver = () => false) => {
    for (let i = 0; i < count && !isOver(); i++) {
      void a.publish('news', String(sent++))
      await world.run(1, isOver)
    }
  }
  const assertComplete = async () => {
    await world.run(20_000)
    assert.deepEqual(b.log, numbers(sent))
    assert.equal(world.listeners.size, 0)
  }
  return { world, a, b, stream, assertComplete }
}

for (const [name, options] of Object.entries({ 'without keys': {}, 'with keys': WITH_KEY })) {
  test(`keeps the order when either connection is slower, ${name}`, async () => {
    for (const [first, second] of [
      [0, 0],
      [50, 0],
      [0, 50],
    ]) {
      const { world, a, b, stream, assertComplete } = await scene(options)
      await stream(100, () => world.connections.length === 2)
      for (const [index, end] of world.connections.entries())
        end.extraDelay = end.other.extraDelay = [first, second][index]
      const large = a.request('b', 'echo', 'x'.repeat(3 * MiB))
      await stream(300)
      assert.equal(resultOf(await world.outcome(large)).length, 3 * MiB)
      await assertComplete()
      assert.deepEqual(pathsOf(a), ['direct'])
      assert.deepEqual(pathsOf(b), ['direct'])
    }
  })

  test(`delivers the last messages of a process that shuts down at any moment of a move, ${name}`, async () => {
    for (let moment = 0; moment < 24; moment++) {
      const { world, a, stream, assertComplete } = await scene(options)
      await stream(100, () => world.listeners.size > 0)
      await stream(moment >> 1)
      const slower = world.connections[moment % 2]
      if (slower !== undefined) slower.extraDelay = 100
      await stream(2)
      await a.links.close(new Error())
      await assertComplete()
      assert.deepEqual(world.openConnections, [])
    }
  })
}

test('stays on the first connection if the port refuses, drops or is another service, and does not try again', async () => {
  for (const fault of ['refuses', 'drops', 'drops responses', 'greets']) {
    const { world, a, stream, assertComplete } = await scene()
    await stream(100, () => world.listeners.size > 0)
    const [[port, accept]] = world.listeners
    if (fault === 'refuses') world.listeners.delete(port)
    else
      world.listeners.set(port, (end) => {
        if (fault === 'greets') end.write(new Uint8Array(32))
        if (fault === 'drops responses') accept(end)
        end.isDropped = fault !== 'greets'
      })
    await stream(100)
    await assertComplete()
    a.links.sender.peers[0].retire()
    await stream(100)
    await assertComplete()
    assert.deepEqual(pathsOf(a), ['relayed'], fault)
    assert.equal(world.lastPort, port, fault)
    assert.equal(world.openConnections.length, 1, fault)
  }
})

test('opens no port if either end has turned it off, or for a quiet link', async () => {
  for (const [ofSender, ofReceiver] of [
    [false, 0],
    [0, false],
  ] as const) {
    const { world, stream, assertComplete } = await scene(
      { directPort: ofSender },
      { directPort: ofReceiver },
    )
    await stream(100)
    await assertComplete()
    assert.equal(world.lastPort, 10_000)
  }
  const { world, stream } = await scene()
  for (let i = 0; i < 30; i++) await stream(1).then(() => world.run(1_000))
  assert.equal(world.lastPort, 10_000)
})

test('closes connections without the token, and still takes the right one', async () => {
  const { world, a, stream, assertComplete } = await scene()
  await stream(100, () => world.listeners.size > 0)
  const strangers = [0, 5, 32, 100].flatMap((bytes) => {
    const end = world.connect(world.lastPort, {
      data: () => assert.fail('a response'),
      closed: () => undefined,
    })
    end?.write(new Uint8Array(bytes))
    return end ?? []
  })
  await stream(100)
  await assertComplete()
  assert.deepEqual(
    strangers.map(({ isClosed }) => isClosed),
    [true, true, true, true],
  )
  assert.deepEqual(pathsOf(a), ['direct'])
})

test('replaces a direct connection that has died silently within 10 s', async () => {
  const { world, a, stream } = await scene()
  await stream(100)
  const direct = world.connections[1]
  direct.isDropped = direct.other.isDropped = true
  const from = world.now
  const outcome = await world.outcome(a.request('b', 'echo', '', { timeout: 60_000 }))
  const next = await world.outcome(a.request('b', 'echo', 'ok'))
  assert.equal(resultOf(outcome), 'broken, may have run')
  assert.equal(resultOf(next), 'ok')
  assert.ok(world.now - from < 10_000)
})

test('replaces a moved link without a loss when its key is removed', async () => {
  const { world, a, b, stream, assertComplete } = await scene(WITH_KEY)
  await stream(100)
  const old = [...world.connections]
  for (const keys of [[NEW_KEY, KEY], [NEW_KEY]]) for (const { host } of [a, b]) host.setKeys(...keys)
  await stream(100)
  await assertComplete()
  assert.deepEqual(
    old.map(({ isClosed }) => isClosed),
    [true, true],
  )
  assert.deepEqual(pathsOf(a), ['direct'])
})

test('ends a moved link whose first connection is closed, even if the peer keeps sending', async () => {
  const { world, a, b, stream } = await scene()
  b.subscribe('hang', never)
  await stream(100)
  const [first, direct] = world.connections
  first.other.isDropped = true
  first.other.reset()
  const request = a.request('b', 'hang', '', { timeout: 60_000 })
  await stream(12_000, () => direct.isClosed)
  assert.equal(direct.isClosed, true)
  assert.equal(resultOf(await world.outcome(request)), 'broken, may have run')
})

test('stays on the first connection if the caller is blocked until the offer has expired', async () => {
  const { world, a, stream, assertComplete } = await scene()
  await stream(100, () => world.listeners.size > 0)
  a.block()
  await world.run(6_000)
  assert.equal(world.listeners.size, 0)
  a.unblock()
  await stream(100)
  await assertComplete()
  assert.deepEqual(pathsOf(a), ['relayed'])
})

test('completes a move without further traffic, and settles the requests from before it', async () => {
  const { world, a, b, stream } = await scene()
  const signals: AbortSignal[] = []
  b.subscribe('slow', async ({ signal }) => {
    signals.push(signal)
    await world.sleep(200)
    return 'late'
  })
  const requests = [1_000, 150].map((timeout) =>
    a.request('b', 'slow', '', { timeout }).catch((error) => error),
  )
  await stream(100, () => world.listeners.size > 0)
  await world.run(10)
  assert.deepEqual(pathsOf(a), ['direct'])
  assert.deepEqual(pathsOf(b), ['direct'])
  await world.run(1_000)
  assert.deepEqual((await Promise.all(requests)).map(resultOf), ['late', 'timeout, may have run'])
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [false, true],
  )
})

test('moves a link whose window is always full', async () => {
  const { world, a, b } = await scene()
  world.bytesPerMs = 10_000
  b.subscribe('bulk', () => undefined)
  for (let i = 0; i < 20; i++) void a.publish('bulk', new Uint8Array(MiB))
  await world.run(10_000, () => pathsOf(a)[0] === 'direct')
  assert.ok(a.links.describe()[0].queuedBytes > 10 * MiB)
  await world.run(10_000)
  assert.equal(b.stats['links.messages.received'], 20)
})

test('serves the offers to many callers with one port', async () => {
  const { world } = await scene()
  const callers = numbers(20).map((name) => world.add(name))
  for (let i = 0; i < 30; i++)
    await world.outcome(Promise.all(callers.map((one) => one.request('b', 'echo'))))
  assert.deepEqual(new Set(callers.flatMap(pathsOf)), new Set(['direct']))
  assert.equal(world.lastPort, 10_001)
})
