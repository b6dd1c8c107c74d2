/** What several users of objects share lasts until the last of them has ended, whichever ends first. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { startApplication } from './application.ts'
import { sleep } from './scene.ts'

async function startRooms(t: TestContext) {
  const storage = memoryStorage()
  const app = await startApplication(t, 2, (cluster) => {
    const define = (name: string) =>
      objects(cluster, name, {
        storage,
        idleTimeout: 1_000,
        initial: { count: 0 },
        methods: {
          add: (room) => ++room.count,
          read: ({ count }, offset = 0) => count + offset,
          idle: (_, milliseconds: number) => sleep(milliseconds),
          work(_, milliseconds: number) {
            this.waitUntil(sleep(milliseconds))
          },
          async *ticks() {
            for (let tick = 0; ; tick++) yield await sleep(100).then(() => tick)
          },
        },
      })
    return { rooms: define('rooms'), halls: define('halls') }
  })
  return { ...app, ...app.of(app.sim.nodes[0]) }
}

type App = Awaited<ReturnType<typeof startRooms>>

/** Each starts a watch beside that of `rooms.watch('방').read(0)`, and names what both share. */
const NEIGHBOURS = {
  'its read': ({ rooms }: App) => rooms.watch('방').read(0),
  'its key': ({ rooms }: App) => rooms.watch('방').read(10),
  'its kind': ({ rooms }: App) => rooms.watch('다른 방').read(0),
  'its process': ({ halls }: App) => halls.watch('방').read(0),
  'its object': ({ of, sim }: App) => of(sim.nodes[1]).rooms.watch('방').read(0),
}

for (const order of ['earlier', 'later'])
  describe(`when the ${order} of two users ends`, () => {
    const inOrder = <Value>(ending: () => Value, staying: () => Value): Value[] =>
      order === 'earlier' ? [ending(), staying()] : [staying(), ending()].reverse()

    for (const [shared, watchBeside] of Object.entries(NEIGHBOURS))
      for (const moment of ['before', 'after'])
        test(`${moment} its first result, a watch that shares ${shared} goes on`, async (t) => {
          const app = await startRooms(t)
          const { scene, sim, rooms } = app
          const begin = (watch: ReturnType<typeof watchBeside>) => ({ watch, first: watch.next() })
          const [ending, staying] = inOrder(
            () => begin(watchBeside(app)),
            () => begin(rooms.watch('방').read(0)),
          )
          if (moment === 'after') await sim.settled(Promise.all([ending.first, staying.first]))
          await ending.watch.return?.()
          assert.equal((await sim.settled(staying.first, '1s')).value, 0)
          for (const count of [1, 2]) {
            await sim.settled(rooms.get('방').add())
            assert.equal((await sim.settled(staying.watch.next(), '1s')).value, count)
            await sim.advance('3s')
          }
          assert.equal(await scene.metric('objects.watchers'), 1)
          await staying.watch.return?.()
          assert.equal(await scene.metric('objects.watchers'), 0)
        })

    test('the other stream keeps its object open', async (t) => {
      const { scene, sim, rooms } = await startRooms(t)
      const begin = () => {
        const stream = rooms.stream('방').ticks()[Symbol.asyncIterator]()
        return { stream, first: stream.next() }
      }
      const [ending, staying] = inOrder(begin, begin)
      await sim.settled(Promise.all([ending.first, staying.first]))
      await ending.stream.return?.()
      for (let tick = 1; tick <= 50; tick++)
        assert.equal((await sim.settled(staying.stream.next())).value, tick)
      await staying.stream.return?.()
      await sim.advance('3s')
      assert.equal(await scene.metric('objects.opened'), 1)
      assert.equal(await scene.metric('objects.open'), 0)
    })

    test('the other background work keeps its object open', async (t) => {
      const { scene, sim, rooms } = await startRooms(t)
      const work = (milliseconds: number) => () => rooms.get('방').work(milliseconds)
      await sim.settled(Promise.all(inOrder(work(100), work(10_000))))
      await sim.advance('9s')
      assert.equal(await scene.metric('objects.open'), 1)
      await sim.advance('4s')
      assert.equal(await scene.metric('objects.open'), 0)
    })

    test('their signal still cancels the other call', async (t) => {
      const { sim, rooms } = await startRooms(t)
      const controller = new AbortController()
      const idle = (key: string, milliseconds: number) => () =>
        rooms.get(key, { signal: controller.signal }).idle(milliseconds)
      const [ending, staying] = inOrder(idle('방', 100), idle('다른 방', 10_000))
      const rejected = assert.rejects(staying, { name: 'AbortError' })
      await sim.settled(ending)
      controller.abort()
      await sim.settled(rejected, 10)
    })
  })
