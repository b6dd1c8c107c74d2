/** Large states, and many objects and streams. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countOf, Database, IN_MEMORY, keysOf, never, Scene } from './scene.ts'

async function callInGroups(
  scene: Scene,
  node: { name: string },
  count: number,
  keys: readonly string[],
): Promise<void> {
  for (let at = 0; at < keys.length; at += 1_000) await scene.expect(node, count, keys.slice(at, at + 1_000))
}

test('moves a state of 20 MiB, and keeps an object in place whose state exceeds 64 MiB', async (t) => {
  const scene = await Scene.start<Uint8Array, Uint8Array>(t, 1, () => ({
    open: ({ key, state = new Uint8Array(Number(key) * 2 ** 20) }) => state,
    handle: (bytes) => ++bytes[bytes.length - 1],
    keep: (bytes) => bytes,
  }))
  const [a] = scene.nodes
  await scene.expect(a, 1, ['20', '65'])
  const [b] = await scene.sim.start(1)
  await scene.sim.advance('2s')
  assert.match(`${(await scene.drain(a)).error}`, /: 1 object/)
  scene.assertWarned(/keep of "65" has failed: .* exceeds the limit of 67108864/)
  await scene.expect(b, 2, ['20'])
})

test('saves 100,000 objects in a drain although each close takes 1 s, with 512 at a time at first', async (t) => {
  const database = new Database()
  const scene = await Scene.start(t, 1, () => ({
    ...database.options(1_000),
    idleTimeout: Number.POSITIVE_INFINITY,
  }))
  const [a] = scene.nodes
  await callInGroups(scene, a, 1, keysOf(100_000))
  await scene.sim.start(1, { ready: false })
  await scene.sim.advance('2s')
  await scene.sim.settled(scene.nodes[1].cluster.setReady())
  await scene.sim.until(() => database.size > 0)
  await scene.sim.advance(500)
  assert.equal(database.size, 512)
  await scene.stop(a)
  assert.equal(database.total, 100_000)
})

test('moves more states than one answer or one batch has room for', async (t) => {
  const scene = await Scene.start(t, 2, () => IN_MEMORY)
  const [a, b] = scene.nodes
  const keys = keysOf(25_000, '긴 이름 '.repeat(10))
  await callInGroups(scene, a, 1, keys)
  await scene.sim.advance('62s')
  await scene.stop(b)
  await callInGroups(scene, a, 2, keys)
})

test('takes 8,000 streams from one caller, fails a further one with full, and still takes calls', async (t) => {
  async function* watch(): AsyncGenerator<number> {
    yield 0
    await never()
  }
  const scene = await Scene.start(t, 2, (name) =>
    name === 'n1'
      ? {}
      : { ...IN_MEMORY, handle: (counter, message) => (message.text() === '' ? ++counter.count : watch()) },
  )
  const [a] = scene.nodes
  const open = (key: string) => scene.kind(a).request(key, 'watch', { stream: true })
  const streams = await scene.sim.settled(Promise.all(keysOf(8_000).map(open)))
  await assert.rejects(scene.sim.settled(open('further')), { reason: 'full', mayHaveRun: false })
  assert.equal(countOf(await scene.callAll(a), 1), 30)
  await scene.sim.settled(Promise.all(streams.map((stream) => stream.return())))
})
