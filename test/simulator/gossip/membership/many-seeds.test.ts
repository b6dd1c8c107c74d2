/** A join exchanges state with a few members, however many addresses its seeds have. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type SimulatedProcess, simulate } from 'folkmoot/simulator'

const MEMBERS = 30
const ipOf = ({ address }: SimulatedProcess) => address.split(':')[0]

async function scene(t: TestContext, pool: 'formed' | 'apart') {
  const sim = await simulate({ nodes: MEMBERS, pool, options: { pushPullInterval: 0 } })
  t.after(() => sim.end())
  const old = [...sim.nodes]
  sim.names.set('pods.test', old.map(ipOf))
  const exchanges = async ({ cluster }: SimulatedProcess) => {
    const metric = (await sim.settled(cluster.metrics())).find(
      ({ name }) => name === 'memberlist.pushPullNode',
    )
    return metric?.type === 'histogram' ? metric.values[0].count : Number.NaN
  }
  return { sim, old, exchanges, addresses: old.map(({ address }) => address) }
}

test('skips the addresses of live members, and join() still counts each seed', async (t) => {
  const { sim, old, exchanges, addresses } = await scene(t, 'formed')
  sim.names.set('again.test', old.map(ipOf).slice(15))
  for (const seeds of [['pods.test'], ['pods.test', 'again.test'], addresses]) {
    const [pod] = await sim.start(1, { seeds })
    await sim.advance('3s')
    // The simulation joins each new process to the first one.
    const bySeeds = (await exchanges(pod)) - 1
    const { reached, outcomes } = await sim.settled(pod.cluster.join(seeds))
    await sim.advance('3s')
    const byJoin = (await exchanges(pod)) - 1 - bySeeds
    // Ten addresses are dialed at once. Depending on the random numbers, a first join has one or two more exchanges.
    assert.ok(bySeeds <= 12 && byJoin <= 10, `${bySeeds} and ${byJoin} exchanges for ${seeds.length} seeds`)
    assert.equal(reached, seeds.length)
    assert.equal(new Set(outcomes.flatMap((outcome) => outcome.addresses)).size, MEMBERS)
    assert.ok(sim.isOneView)
  }
})

test('does not count a listed member that has just exited, and dials one whose ack is lost', async (t) => {
  const { sim, old, addresses } = await scene(t, 'formed')
  const [pod] = await sim.start(1)
  old[20].kill()
  sim.cut(old[25], pod, 'udp')
  const { outcomes } = await sim.settled(pod.cluster.join(addresses))
  const missing = outcomes.filter(({ reached }) => !reached).map(({ seed }) => seed)
  assert.deepEqual(missing, [old[20].address])
})

test('merges separate groups behind one name', async (t) => {
  const { sim, old } = await scene(t, 'apart')
  for (const group of [old.slice(0, 25), old.slice(25, 29)])
    await sim.settled(Promise.all(group.slice(1).map(({ cluster }) => cluster.join([group[0].address]))))
  await sim.advance('5s')
  const [pod] = await sim.start(1)
  await sim.settled(pod.cluster.join(['pods.test']))
  assert.equal(pod.cluster.members({ status: 'alive' }).length, MEMBERS + 1)
})

test('reaches the last address of a name whose first 1,100 are stale', async (t) => {
  const sim = await simulate({ nodes: 2, pool: 'apart' })
  t.after(() => sim.end())
  const [live, pod] = sim.nodes
  const stale = Array.from({ length: 1_100 }, (_, i) => `127.1.${i >> 7}.${1 + (i & 127)}`)
  sim.names.set('pods.test', [...stale, ipOf(live)])
  for (let attempt = 0; attempt < 5 && pod.cluster.memberCount === 1; attempt++)
    await sim.settled(
      pod.cluster.join(['pods.test']).catch(() => undefined),
      '10m',
    )
  assert.equal(pod.cluster.memberCount, 2)
})
