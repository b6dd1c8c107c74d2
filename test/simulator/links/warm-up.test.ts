/** `warmUp()`, judged by `links()` and by what the applications of its peers notice. */
import assert from 'node:assert/strict'
import { tracingChannel } from 'node:diagnostics_channel'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type SimulationOptions, simulate } from 'folkmoot/simulator'

const linksOf = (cluster: Cluster, wanted: 'outbound' | 'inbound') =>
  cluster
    .links()
    .flatMap(({ member, direction, path }) => (direction === wanted ? [`${member} ${path}`] : []))
    .sort()

async function scene(t: TestContext, options: SimulationOptions = {}) {
  const sim = await simulate({ nodes: 4, ...options })
  t.after(() => sim.end())
  const clusters = sim.nodes.map(({ cluster }) => cluster)
  for (const cluster of clusters) cluster.subscribe('echo', (message) => message.text())
  const elapsedMs = (call: () => Promise<unknown>) => {
    const startedAt = performance.now()
    return sim.settled(call().then(() => performance.now() - startedAt))
  }
  return { sim, clusters, elapsedMs }
}

test('moves its links to direct connections, and only members that send connect back', async (t) => {
  const { sim, clusters } = await scene(t)
  const [newcomer, sender, toItself] = clusters
  await sim.settled(sender.request('n4', 'echo'))
  await sim.settled(toItself.request('n3', 'echo'))
  await sim.settled(newcomer.warmUp())
  assert.deepEqual(linksOf(newcomer, 'outbound'), ['n2 direct', 'n3 direct', 'n4 direct'])
  assert.deepEqual(linksOf(newcomer, 'inbound'), ['n2 direct'])
  assert.equal((await sim.settled(newcomer.request('n2', 'echo', 'text'))).text(), 'text')
})

test('selects the ready members that match the filter, and leaves the others alone', async (t) => {
  const { sim, clusters } = await scene(t)
  const [newcomer, web, starting, other] = clusters
  await sim.settled(web.setTags({ role: 'web' }))
  await sim.settled(starting.setTags({ role: 'web', 'host-stalled': 'true' }))
  await sim.until(() => newcomer.members({ tags: { role: 'web' } }).length === 2)
  await sim.settled(newcomer.warmUp({ tags: { role: 'web' } }))
  assert.deepEqual(linksOf(newcomer, 'outbound'), ['n2 direct'])
  assert.deepEqual([...starting.links(), ...other.links()], [])
})

test('causes no handler call, event, span, warning or count of requests', async (t) => {
  const noticed: string[] = []
  const note = (line: unknown) => void noticed.push(String(line))
  const logger = { debug() {}, info() {}, warn: note, error: note }
  const { sim, clusters } = await scene(t, { options: { logger } })
  await sim.settled(clusters[1].request('n3', 'echo'))
  await sim.advance('30s')
  const countsOf = async (cluster: Cluster) =>
    Object.entries((await cluster.stats()).links).filter(([name]) => /^links\.(request|handler)/.test(name))
  const before = await sim.settled(Promise.all(clusters.map(countsOf)))
  noticed.length = 0
  for (const name of ['folkmoot:request', 'folkmoot:publish', 'folkmoot:handler']) {
    const { start } = tracingChannel(name)
    start.subscribe(note)
    t.after(() => start.unsubscribe(note))
  }
  for (const cluster of clusters)
    for (const type of ['messages-lost', 'resync', 'handler-failed', 'owners-changed'] as const)
      cluster.on(type, () => note(type))
  await sim.settled(clusters[0].warmUp())
  // Idle links are closed after 5 minutes.
  await sim.advance('6m')
  assert.deepEqual(clusters[0].links(), [])
  assert.deepEqual(noticed, [])
  assert.deepEqual(await sim.settled(Promise.all(clusters.map(countsOf))), before)
})

test('resolves in time although members are blocked, cut off or dead', async (t) => {
  const { sim, clusters, elapsedMs } = await scene(t, { nodes: 5 })
  const [newcomer] = clusters
  sim.nodes[1].block()
  sim.partition([sim.nodes[2]])
  sim.nodes[3].kill()
  assert.ok((await elapsedMs(() => newcomer.warmUp({ timeout: 300 }))) < 320)
  assert.ok((await elapsedMs(() => newcomer.warmUp())) < 2_020)
  assert.ok(linksOf(newcomer, 'outbound').includes('n5 direct'))
})

test('works without direct connections', async (t) => {
  const { clusters, elapsedMs } = await scene(t, { options: { directPort: false } })
  assert.ok((await elapsedMs(() => clusters[0].warmUp())) < 500)
  assert.deepEqual(linksOf(clusters[0], 'outbound'), ['n2 relayed', 'n3 relayed', 'n4 relayed'])
})

test('warms up the links to 32 members of a larger cluster', async (t) => {
  const { sim, clusters } = await scene(t, { nodes: 48, pool: 'formed' })
  await sim.settled(clusters[0].warmUp())
  assert.equal(linksOf(clusters[0], 'outbound').filter((link) => link.endsWith('direct')).length, 32)
  assert.equal(clusters.slice(1).filter((cluster) => cluster.links().length > 0).length, 32)
})

test('ends at a signal, at a drain and at the shutdown', async (t) => {
  const { sim, clusters, elapsedMs } = await scene(t)
  const [aborted, draining, closed] = clusters
  sim.nodes[3].block()
  const controller = new AbortController()
  const options = { name: 'n4', timeout: 60_000 }
  const calls = [
    assert.rejects(aborted.warmUp({ ...options, signal: controller.signal }), /enough/),
    draining.warmUp(options),
    assert.rejects(closed.warmUp(options), { code: 'ERR_CLUSTER_CLOSED' }),
  ]
  await sim.advance('100ms')
  controller.abort(new Error('enough'))
  const ends = [draining.drain(), closed.shutdown()]
  assert.ok((await elapsedMs(() => Promise.all(calls))) < 10)
  assert.equal((await sim.settled(Promise.all(ends)))[0]?.how, 'done')
  await assert.rejects(closed.warmUp(), { code: 'ERR_CLUSTER_CLOSED' })
})

test('rejects invalid options', async (t) => {
  const [cluster] = (await scene(t, { nodes: 2 })).clusters
  for (const options of [null, { tag: {} }, { tags: 'web' }, { timeout: 0 }, { timeout: '1' }, { signal: 1 }])
    await assert.rejects(Reflect.apply(cluster.warmUp, cluster, [options]), { code: 'ERR_INVALID_ARGUMENT' })
  assert.deepEqual(cluster.links(), [])
})

test('gets a return link again after the earlier one was closed', async (t) => {
  const { sim, clusters } = await scene(t, { nodes: 2 })
  const [newcomer, sender] = clusters
  await sim.settled(sender.request('n1', 'echo'))
  await sim.settled(newcomer.warmUp())
  await sim.advance('6m')
  assert.deepEqual(newcomer.links(), [])
  await sim.settled(newcomer.warmUp())
  assert.deepEqual(linksOf(newcomer, 'inbound'), ['n2 direct'])
})
