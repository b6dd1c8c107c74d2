import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { Auctions, follow, MODES } from './auctions.ts'
import { KEYS, keysOf, Scene, sleep } from './scene.ts'

const isRising = (values: readonly number[]) => values.every((value, i) => i === 0 || value > values[i - 1])

for (const mode of MODES)
  describe(mode, () => {
    test('yields the current result, each different one, and none that was undone', async (t) => {
      const service = await Auctions.start(t, mode)
      const { kind } = service
      const stub = kind.get('방')
      await service.run(stub.bid(5))
      const [tops, auctions] = [follow(kind.watch('방').top()), follow(kind.watch('방').read())]
      const steps = [
        () => stub.note(new Set()),
        () => stub.addAndThrow(50),
        () => stub.add(),
        () => stub.start(new Date(0)),
        () => stub.remove(),
      ]
      for (const step of steps) await service.run(sleep(100).then<unknown>(step).catch(String))
      await service.advance(100)
      assert.deepEqual(tops, { values: [5, 6, 0] })
      assert.deepEqual(auctions.values.at(-2), { top: 6, note: new Set(), endsAt: new Date(0), isOver: true })
    })

    test('shares one read among the watchers with equal arguments, and gives each a copy', async (t) => {
      const service = await Auctions.start(t, mode)
      const { kind, scene } = service
      const loops = keysOf(100).map((_, i) => follow(kind.watch('방').top(i % 2)))
      const [one, other] = [follow(kind.watch('other').read()), follow(kind.watch('other').read())]
      await service.advance(100)
      const before = await scene.metric('objects.watch-reads')
      await service.run(
        kind
          .get('방')
          .bid(5)
          .then(() => sleep(100)),
      )
      assert.equal(await scene.metric('objects.watch-reads'), before + 2)
      assert.equal(await scene.metric('objects.watchers'), 102)
      for (const [i, { values }] of loops.entries()) assert.deepEqual(values, [i % 2, 5 + (i % 2)])
      assert.notEqual(one.values[0], other.values[0])
    })

    test('shows a new watcher its own write first, and a slow one only the last result', async (t) => {
      const service = await Auctions.start(t, mode)
      const { kind } = service
      const slow = kind.watch('방').top()
      assert.equal((await service.run(slow.next())).value, 0)
      for (let count = 1; count <= 20; count++) {
        const first = kind
          .get('방')
          .add()
          .then(() => kind.watch('방').top().next())
        assert.equal((await service.run(first)).value, count)
      }
      assert.equal((await service.run(slow.next())).value, 20)
    })

    test('outlasts deploys under changes, holds up no drain, and misses no last change', async (t) => {
      const service = await Auctions.start(t, mode, { idleTimeout: 500 })
      const { kind, scene } = service
      const loops = KEYS.map((key) => follow(kind.watch(key).top()))
      for (const holder of service.holders) follow(service.kindOf(holder).watch('방1').top())
      const writes = Promise.all(
        KEYS.map(async (key) => {
          for (let i = 0; i < 10; i++) await sleep(Math.random() * 400).then(() => kind.get(key).add())
        }),
      )
      const startedAt = scene.sim.now
      await service.deploy()
      assert.ok(scene.sim.now - startedAt < 10_000)
      await service.run(writes)
      await service.advance('1s')
      for (const { values, end } of loops)
        assert.deepEqual([values.at(-1), isRising(values), end], [10, true, undefined])
      for (const holder of service.holders)
        assert.equal((await scene.sim.settled(holder.cluster.drain(), '5s')).how, 'done')
    })

    for (const fault of ['kill', 'pause'] as const)
      test(`reads again soon after the ${fault} of its holder`, async (t) => {
        const service = await Auctions.start(t, mode, {}, 3)
        const { kind, scene } = service
        const loops = KEYS.map((key) => follow(kind.watch(key).top()))
        await service.advance('1s')
        const [holder] = service.holders
        holder[fault]()
        await scene.untilFailed(holder, scene.nodes[0])
        await service.all(KEYS, (key) => kind.get(key).bid(5))
        await service.advance(500)
        for (const loop of loops) assert.deepEqual(loop, { values: [0, 5] })
      })

    test('fails if the method throws or changes the state, and undoes that change', async (t) => {
      const service = await Auctions.start(t, mode, {
        methods: { below: ({ top }) => top < 5 || assert.fail('too high') },
      })
      const { kind } = service
      const loops = [
        follow(kind.watch('방').below()),
        follow(kind.watch('방').add()),
        follow(Reflect.get(kind.watch('방'), 'unknown')()),
      ]
      await service.run(
        sleep(100)
          .then(() => kind.get('방').bid(5))
          .then(() => sleep(100)),
      )
      assert.deepEqual(
        loops.map(({ values }) => values),
        [[true], [], []],
      )
      const causes = [/too high/, /has changed the state/, /no method "unknown"/]
      for (const [i, { end }] of loops.entries()) assert.match(`${end}`, causes[i])
      assert.deepEqual(
        [await service.run(kind.get('방').top()), await service.scene.metric('objects.watchers')],
        [5, 0],
      )
    })

    test('sees a change of waitUntil() at its end, and one of a timer within 30 s', async (t) => {
      const service = await Auctions.start(t, mode, {
        methods: {
          later(auction, isAwaited: boolean) {
            const work = sleep(1_000).then(() => auction.top++)
            if (isAwaited) this.waitUntil(work)
          },
        },
      })
      const loop = follow(service.kind.watch('방').top())
      await service.run(
        service.kind
          .get('방')
          .later(true)
          .then(() => sleep(1_100)),
      )
      assert.deepEqual(loop.values, [0, 1])
      await service.run(
        service.kind
          .get('방')
          .later(false)
          .then(() => sleep(30_000)),
      )
      assert.deepEqual(loop, { values: [0, 1, 2] })
    })
  })

test('ends quietly at its signal, at a break and at the shutdown, and then reads no more', async (t) => {
  const service = await Auctions.start(t, 'in memory')
  const { kind, scene } = service
  const signals = [AbortSignal.abort(), AbortSignal.timeout(0), AbortSignal.timeout(100)]
  const loops = signals.map((signal) => follow(kind.watch('방', { signal }).top()))
  await service.run(
    (async () => {
      for await (const _ of kind.watch('other').top()) break
    })(),
  )
  await service.advance(200)
  assert.deepEqual(
    loops.map(({ end }) => end),
    ['done', 'done', 'done'],
  )
  const reads = await scene.metric('objects.watch-reads')
  await service.run(
    kind
      .get('방')
      .add()
      .then(() => sleep(40_000)),
  )
  assert.deepEqual(
    [await scene.metric('objects.watch-reads'), await scene.metric('objects.watchers')],
    [reads, 0],
  )
  const last = follow(kind.watch('방').top())
  await service.run(sleep(100).then(() => scene.nodes[0].cluster.shutdown()))
  assert.deepEqual(last, { values: [1], end: 'done' })
})

test('fails its first result like a call, but outlasts a time without any holder', async (t) => {
  const service = await Auctions.start(t, 'with a storage', {}, 1)
  const { kind, scene } = service
  const old = follow(kind.watch('방').top())
  await service.run(
    kind
      .get('방')
      .bid(5)
      .then(() => sleep(100)),
  )
  await scene.stop(...service.holders)
  const late = follow(kind.watch('방').top())
  await service.advance('40s')
  assert.equal(Object(late.end).reason, 'no-subscriber')
  await scene.sim.start(1)
  await service.run(
    kind
      .get('방')
      .add()
      .then(() => sleep(2_500)),
  )
  assert.deepEqual([old.values.slice(-2), old.end], [[5, 6], undefined])
})

test('follows a stored key to another holder when its own hangs', async (t) => {
  const service = await Auctions.start(t, 'with a storage', {}, 3)
  const { kind } = service
  const loops = KEYS.map((key) => follow(kind.watch(key).top()))
  await service.advance('1s')
  service.holders[0].block()
  await service.all(KEYS, (key) => kind.get(key, { timeout: 7_000 }).top().catch(String))
  await service.all(KEYS, (key) => kind.get(key).bid(5))
  await service.advance(500)
  for (const loop of loops) assert.deepEqual(loop, { values: [0, 5] })
})

test('shows no change before the storage has confirmed it, and takes no place of a call in an outage', async (t) => {
  const service = await Auctions.start(t, 'with a storage', {}, 1)
  const { kind, storage } = service
  const loop = follow(kind.watch('방').top())
  await service.advance(100)
  storage.isDown = true
  const bid = kind.get('방').bid(5)
  await service.advance('3s')
  assert.deepEqual(loop.values, [0])
  storage.isDown = false
  await service.run(bid.then(() => sleep(2_500)))
  assert.deepEqual(loop, { values: [0, 5] })
})

test('watches an object that is more than its state', async (t) => {
  const scene = await Scene.start(t, 1, () => undefined)
  const kind = objects(scene.nodes[0].cluster, 'kind', {
    open: () => new Set<string>(),
    methods: { add: (names, name: string) => names.add(name).size, list: (names) => [...names] },
    save() {},
  })
  const loop = follow(kind.watch('방').list())
  for (const name of ['가', '가', '나'])
    await scene.sim.settled(sleep(100).then(() => kind.get('방').add(name)))
  await scene.sim.advance('1s')
  assert.deepEqual(loop.values, [[], ['가'], ['가', '나']])
  assert.equal(await scene.metric('objects.watch-reads'), 4)
})

test('refuses a loop beyond 100,000 with full', async (t) => {
  const service = await Auctions.start(t, 'in memory', {}, 1)
  const stub = service.kind.watch('방')
  const watchers = keysOf(100_000).map(() => stub.top())
  for (const watcher of watchers) void watcher.next()
  await assert.rejects(stub.top().next(), { reason: 'full', message: /100000 watches/ })
  await watchers[0].return?.()
  assert.equal((await service.run(stub.top().next())).value, 0)
})
