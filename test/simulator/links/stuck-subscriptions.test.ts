/** Neither handlers that never finish nor a blocked publisher hold up other subscriptions. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Cluster, type ClusterOptions, typed } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

const never = (): Promise<never> => new Promise(() => undefined)

async function scene(t: TestContext, options: ClusterOptions = {}) {
  const sim = await simulate({ nodes: 2, options })
  t.after(() => sim.end())
  const [a, b] = sim.nodes.map(({ cluster }) => cluster)
  return { sim, a, b }
}

/** Each subscribes to `prices`, and returns the function that ends the subscription. */
const SUBSCRIPTIONS: Readonly<Record<string, (cluster: Cluster) => () => void>> = {
  'close()': (cluster) => cluster.subscribe('prices', never).close,
  'a signal': (cluster) => {
    const controller = new AbortController()
    cluster.subscribe('prices', never, { signal: controller.signal })
    return () => controller.abort()
  },
  'close() of typed()': (cluster) =>
    typed(cluster, { topics: { prices: {} } }).subscribe('prices', never).close,
}

for (const [how, subscribe] of Object.entries(SUBSCRIPTIONS)) {
  test(`serves a topic again after ${how} has ended its stuck subscription`, async (t) => {
    const { sim, a, b } = await scene(t)
    const close = subscribe(a)
    for (let i = 0; i < 1_024; i++) void b.publish('prices', '"old"')
    await sim.advance('2s')
    close()
    let received = 0
    await sim.settled(a.subscribe('prices', () => ++received).ready)
    for (let i = 0; i < 100; i++) void b.publish('prices', '"new"')
    await sim.advance('2s')
    assert.equal(received, 100)
    assert.equal((await sim.settled(b.request(sim.nodes[0].name, 'prices'))).json(), 101)
  })
}

for (const hasLogger of [true, false]) {
  test(`${hasLogger ? 'logs' : 'does not fail a simulation with'} the warning of a stuck topic`, async (t) => {
    const warnings: string[] = []
    const ignore = () => undefined
    const logger = { debug: ignore, info: ignore, error: ignore, warn: (line: string) => warnings.push(line) }
    const { sim, a, b } = await scene(t, hasLogger ? { logger } : {})
    a.subscribe('a\n\u202eb', never)
    for (let i = 0; i < 1_025; i++) void b.publish('a\n\u202eb')
    await sim.advance('2m')
    const stuck = warnings.filter((line) => line.includes('stuck'))
    assert.equal(stuck.length, hasLogger ? 1 : 0)
    for (const line of stuck) assert.match(line, /topic "a\\n\\u202eb" is stuck: .* close the subscription$/)
  })
}

test('waits for a blocked publisher once, and not at all for a subscribed topic', async (t) => {
  const { sim, a, b } = await scene(t)
  a.subscribe('news', () => undefined)
  void b.publish('other')
  await sim.advance('2s')
  sim.nodes[1].block()
  const seconds = []
  for (const topic of ['news', 'news', 'room 1', 'room 2', 'room 3']) {
    const start = performance.now()
    await sim.settled(a.subscribe(topic, () => undefined).ready)
    seconds.push(Math.round((performance.now() - start) / 1_000))
  }
  sim.nodes[1].unblock()
  assert.deepEqual(seconds, [0, 0, 1, 0, 0])
})
