/** What a shutdown without a drain does to objects. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countOf, IN_MEMORY, KEYS, Scene, sleep } from './scene.ts'

const slowlyClosing = (closed: string[]) => () => ({
  ...IN_MEMORY,
  close: async ({ key }: { key: string }) => void closed.push(await sleep(200).then(() => key)),
})

for (const before of ['nothing', 'leave', 'drain'] as const)
  test(`moves all states at a shutdown after ${before}, which has not ended`, async (t) => {
    const closed: string[] = []
    const scene = await Scene.start(t, 2, slowlyClosing(closed))
    const [a, b] = scene.nodes
    const holders = await scene.holdersOf(a)
    const { cluster } = b
    const interrupted = before === 'nothing' ? undefined : cluster[before]().catch(() => undefined)
    await scene.sim.settled(Promise.all([cluster.shutdown(), interrupted]))
    assert.equal(cluster.state, 'shutdown')
    assert.equal(closed.length, countOf(holders, 'n2'))
    b.kill()
    await scene.expect(a, 2)
  })

test('refuses a leave and a drain while a shutdown saves objects', async (t) => {
  const closed: string[] = []
  const scene = await Scene.start(t, 1, slowlyClosing(closed))
  const [{ cluster }] = scene.nodes
  await scene.expect(scene.nodes[0], 1)
  const shutdown = cluster.shutdown()
  assert.equal(cluster.shutdown(), shutdown)
  await assert.rejects(cluster.leave(), { code: 'ERR_CLUSTER_CLOSED' })
  await assert.rejects(cluster.drain(), { code: 'ERR_CLUSTER_CLOSED' })
  await scene.sim.settled(shutdown)
  assert.equal(closed.length, KEYS.length)
})

test('shuts a holder without objects down at once', async (t) => {
  const scene = await Scene.start(t, 1, () => IN_MEMORY)
  const [{ cluster }] = scene.nodes
  const shutdown = cluster.shutdown()
  assert.equal(cluster.state, 'shutdown')
  await scene.sim.settled(shutdown)
})
