/** A call whose caller has given up during a wait never starts, and does not disturb a call that waits with it. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { type Objects, objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { startApplication } from './application.ts'
import { sleep } from './scene.ts'

const WAIT_MS = 3_000

/** The first process only calls, and the second holds. */
async function startRooms(t: TestContext) {
  const storage = memoryStorage()
  const delays = { open: 0, close: 0 }
  const runs: string[] = []
  const holder = {
    storage,
    maxObjects: 2,
    idleTimeout: 5_000,
    async open({ state }: { state?: { count: number } | undefined }) {
      await sleep(delays.open)
      return state ?? { count: 0 }
    },
    keep: (room: { count: number }) => room,
    close: () => sleep(delays.close),
    methods: {
      enter(room: { count: number }, who: string) {
        runs.push(who)
        return ++room.count
      },
      idle: (_: unknown, milliseconds: number) => sleep(milliseconds),
      async fail(room: { count: number }, milliseconds: number) {
        room.count += 100
        await sleep(milliseconds)
        throw new Error('on purpose')
      },
    },
  }
  const app = await startApplication(t, 2, (cluster, name) =>
    name === 'n1'
      ? objects<Objects<typeof holder.methods>>(cluster, 'rooms', { idempotent: ['enter'] })
      : objects(cluster, 'rooms', holder),
  )
  return { ...app, storage, delays, runs, rooms: app.of(app.sim.nodes[0]) }
}

type Rooms = Awaited<ReturnType<typeof startRooms>>

/** Each makes the next calls of the key 방 wait. It can return a function that ends the wait. */
const WAITS: Record<string, (app: Rooms) => Promise<unknown>> = {
  async 'a running call'({ rooms }) {
    void rooms.get('방').idle(WAIT_MS)
  },
  async 'its load'({ storage }) {
    storage.delay = WAIT_MS
  },
  async open({ delays }) {
    delays.open = WAIT_MS
  },
  async 'the reset after a call that throws'({ sim, rooms, delays }) {
    const failure = assert.rejects(rooms.get('방').fail(100), /on purpose/)
    await sim.advance(50)
    delays.close = WAIT_MS
    return () => sim.settled(failure)
  },
  async 'the close of its idle object'({ sim, rooms, delays }) {
    await sim.settled(rooms.get('방').idle(0))
    delays.close = WAIT_MS + 1_000
    await sim.advance(6_100)
  },
  async 'the close of other objects, whose place it needs'({ sim, rooms, delays }) {
    for (const key of ['하나', '둘']) await sim.settled(rooms.get(key).idle(0))
    delays.close = WAIT_MS
  },
  async 'the end of an outage'({ storage }) {
    storage.isDown = true
    return () => (storage.isDown = false)
  },
  async 'a holder'({ scene, sim }) {
    await scene.stop(sim.nodes[1])
    return () => sim.start(1)
  },
}

for (const [wait, begin] of Object.entries(WAITS))
  describe(`a call that waits for ${wait}`, () => {
    for (const how of ['signal', 'timeout'])
      test(`does not start after its ${how}, and the next one does`, async (t) => {
        const app = await startRooms(t)
        const { scene, sim, rooms, runs } = app
        const end = await begin(app)
        const controller = new AbortController()
        const options = how === 'signal' ? { signal: controller.signal } : { timeout: 1_000 }
        const expected = how === 'signal' ? { name: 'AbortError' } : { code: 'ERR_REQUEST_FAILED' }
        const rejected = assert.rejects(rooms.get('방', options).enter('leaver'), expected)
        const next = rooms.get('방', { timeout: 30_000 }).enter('stayer')
        await sim.advance(1_000)
        controller.abort()
        await sim.settled(rejected, 10)
        await sim.advance(500)
        assert.deepEqual(runs, [])
        if (typeof end === 'function') await end()
        assert.equal(await sim.settled(next), 1)
        await sim.advance('5s')
        assert.deepEqual(runs, ['stayer'])
        assert.equal(await scene.metric('objects.waiting'), 0)
      })
  })

test('a call that waits does not start after the crash of its caller', async (t) => {
  const { sim, rooms, runs } = await startRooms(t)
  void rooms.get('방').idle(WAIT_MS)
  void rooms.get('방').enter('crashed')
  await sim.advance(500)
  sim.nodes[0].kill()
  await sim.advance('10s')
  assert.deepEqual(runs, [])
})

test('a stream and a watch that end while their object opens start nothing, and let it close', async (t) => {
  const runs: string[] = []
  const { scene, sim, of } = await startApplication(t, 1, (cluster) =>
    objects(cluster, 'rooms', {
      idleTimeout: 1_000,
      open: () => sleep(WAIT_MS).then(() => ({})),
      keep: () => undefined,
      methods: {
        read: () => runs.push('read'),
        async *list() {
          yield runs.push('list')
        },
      },
    }),
  )
  const rooms = of(sim.nodes[0])
  const loops = [rooms.watch('방').read(), rooms.stream('방').list()[Symbol.asyncIterator]()]
  const reads = Promise.all(loops.map((loop) => loop.next()))
  await sim.advance(1_000)
  for (const loop of loops) void loop.return?.()
  for (const { done } of await sim.settled(reads, 10)) assert.equal(done, true)
  await sim.advance('1m')
  assert.deepEqual(runs, [])
  assert.equal(await scene.metric('objects.open'), 0)
})

test('the method of a watch that has ended stops running after the next change', async (t) => {
  let reads = 0
  const { sim, of } = await startApplication(t, 2, (cluster) =>
    objects(cluster, 'rooms', {
      initial: { count: 0 },
      methods: {
        add: (room) => ++room.count,
        read({ count }) {
          reads += 1
          return count
        },
      },
    }),
  )
  const rooms = sim.nodes.map(of)
  const change = async (): Promise<void> => {
    await sim.settled(rooms[0].get('방').add())
    await sim.advance(100)
  }
  const watches = rooms.map((kind) => kind.watch('방').read())
  for (const count of [0, 1, 2]) {
    for (const watch of watches) assert.equal((await sim.settled(watch.next())).value, count)
    await change()
  }
  for (const watch of watches) await watch.return?.()
  await change()
  reads = 0
  for (let i = 0; i < 5; i++) await change()
  assert.equal(reads, 0)
})
