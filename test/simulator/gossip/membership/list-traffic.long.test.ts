/** What it costs to keep member lists the same, also where they never are. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedProcess, Simulation } from 'folkmoot/simulator'
import { restingCluster } from './resting-cluster.ts'

test('exchanges few states as a bystander of a deploy among 70', async (t) => {
  const { sim, failed, total } = await restingCluster(t, 70)
  const staying = sim.nodes.slice(1, 50)
  const before = await total('memberlist.tcp.sent', staying)
  for (let first = 50; first < 70; first += 5) {
    await sim.start(5)
    for (const { cluster } of sim.nodes.slice(first, first + 5))
      void cluster.leave().then(() => cluster.shutdown())
    await sim.advance('4s')
  }
  const bytes = ((await total('memberlist.tcp.sent', staying)) - before) / staying.length
  t.diagnostic(`${bytes} bytes, ${await total('lists.differed', staying)} lasting differences`)
  assert.ok(sim.isOneView)
  assert.deepEqual([...failed], [])
  assert.ok(bytes <= 20_000, `${bytes} bytes`)
})

test('gossips a change of tags once in a large cluster', async (t) => {
  const { sim, total } = await restingCluster(t, 40)
  async function bytesOfPeriod(): Promise<number> {
    const before = await total('memberlist.udp.sent')
    await sim.advance('7s')
    return ((await total('memberlist.udp.sent')) - before) / sim.nodes.length
  }
  const atRest = await bytesOfPeriod()
  setTimeout(() => sim.nodes[1].cluster.setTags({ state: 'ready' }), 100)
  const bytes = (await bytesOfPeriod()) - atRest
  assert.ok(bytes <= 1_200, `${bytes} bytes`)
})

function keepChangingTags(sim: Simulation, nodes: Simulation['nodes'], intervalMs: number): void {
  for (const { cluster } of nodes)
    setInterval(() => cluster.setTags({ at: `${sim.now}` }).catch(() => undefined), intervalMs)
}

/** Adds four members with a rule, and returns one that only they refuse. */
async function addRefused(sim: Simulation): Promise<Simulation['nodes']> {
  await sim.start(4, { admit: { tags: { role: 'web' } } })
  await sim.advance('3s')
  return sim.start(1, { tags: {} })
}

const UNREST: Record<string, (sim: Simulation) => unknown> = {
  'some members refuse one': addRefused,
  'a refused member keeps changing': async (sim) => keepChangingTags(sim, await addRefused(sim), 4_000),
  'a member reaches only half of the others': (sim) => {
    for (const node of sim.nodes.slice(3)) sim.cut(sim.nodes[1], node)
  },
  'a member receives nothing': (sim) => {
    for (const node of sim.nodes.slice(1)) sim.cut(node, sim.nodes[0])
  },
  'tags change every second': (sim) => {
    sim.weather = { loss: 0.02, delay: [20, 100] }
    keepChangingTags(sim, sim.nodes.slice(3), 1_000)
  },
}

for (const [unrest, begin] of Object.entries(UNREST))
  test(`adds at most a fifth to the periodic push/pulls while ${unrest}`, async (t) => {
    const { sim, total } = await restingCluster(t, 6, { tags: { role: 'web' } })
    await begin(sim)
    const observed = sim.nodes.slice(2)
    const counts = async () => ({
      pushPulls: await total('lists.differed', observed),
      bytes: (await total('memberlist.udp.sent', observed)) + (await total('memberlist.tcp.sent', observed)),
    })
    await sim.advance('120s')
    const before = await counts()
    await sim.advance('90s')
    const after = await counts()
    const [added, periodic] = [after.pushPulls - before.pushPulls, 3 * observed.length]
    t.diagnostic(
      `${before.pushPulls} push/pulls at first, then ${added} and ${after.bytes - before.bytes} bytes`,
    )
    assert.ok(added <= periodic / 5, `${added} beside ${periodic}`)
  })

const REPLACEMENTS: Record<string, (sim: Simulation, old: SimulatedProcess) => Promise<unknown>> = {
  async 'a crash loop'(sim, old) {
    old.kill()
    await sim.advance(1_500)
    await old.restart({ seeds: [sim.nodes[0].address] })
  },
  async 'a long deploy'(sim, old) {
    await sim.settled(old.cluster.leave())
    old.kill()
    await sim.start(1)
  },
}

for (const [unrest, replace] of Object.entries(REPLACEMENTS))
  test(`adds at most a fifth to the periodic push/pulls in ${unrest}`, async (t) => {
    const { sim, total } = await restingCluster(t, 6)
    const observed = sim.nodes.slice(0, 5)
    while (sim.now < 150_000) {
      await replace(sim, sim.nodes[sim.nodes.length - 1])
      await sim.advance('3s')
    }
    const [added, periodic] = [await total('lists.differed', observed), 5 * observed.length]
    const bytes =
      (await total('memberlist.udp.sent', observed)) + (await total('memberlist.tcp.sent', observed))
    t.diagnostic(`${added} push/pulls, ${bytes} bytes`)
    assert.ok(added <= periodic / 5, `${added} beside ${periodic}`)
  })
