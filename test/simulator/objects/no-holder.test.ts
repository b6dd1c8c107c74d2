import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IN_MEMORY, keysOf, Scene } from './scene.ts'

test('calls wait for a first holder without further attempts, each within its own timeout', async (t) => {
  const scene = await Scene.start(t, 1, (name) => (name === 'n1' ? {} : IN_MEMORY))
  const { sim } = scene
  const kind = scene.kind(scene.nodes[0])
  const keys = keysOf(200)
  const counts = Promise.all([...keys, ...keys].map(async (key) => (await kind.request(key)).json()))
  const cancel = new AbortController()
  const others = Promise.all([
    assert.rejects(kind.request('short', '', { timeout: 1_000 }), {
      reason: 'no-subscriber',
      mayHaveRun: false,
    }),
    assert.rejects(kind.request('cancelled', '', { signal: cancel.signal }), { name: 'AbortError' }),
  ])
  await sim.advance('1s')
  cancel.abort()
  await sim.settled(others)
  await sim.advance('2s')
  assert.equal(await scene.metric('links.requests.sent'), 2 * keys.length + 2)
  await sim.start(1)
  assert.deepEqual(await sim.settled(counts), [...keys.map(() => 1), ...keys.map(() => 2)])
})

test('a call that waits for a holder ends with the shutdown', async (t) => {
  const scene = await Scene.start(t, 1, () => ({}))
  const [node] = scene.nodes
  const ended = assert.rejects(scene.kind(node).request('key'), { name: 'ClusterClosed' })
  await scene.sim.advance('1s')
  await scene.sim.settled(Promise.all([node.cluster.shutdown(), ended]))
})
