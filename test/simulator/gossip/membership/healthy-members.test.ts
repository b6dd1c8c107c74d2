/** Members that most others can reach stay in the cluster, and so do those that restart on purpose. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

/** Members at rest, and each failure that one of them hears of. */
async function atRest(t: TestContext, nodes: number) {
  const failures: { observer: string; name: string }[] = []
  const program = (cluster: Cluster) =>
    cluster.on('member-failed', ({ members }) => {
      for (const { name } of members) failures.push({ observer: cluster.localMember().name, name })
    })
  const sim = await simulate({ nodes, program })
  t.after(() => sim.end())
  await sim.advance('30s')
  return { sim, failures }
}

test('distrusts the dead messages of a member that returns from a partition', async (t) => {
  const { sim, failures } = await atRest(t, 7)
  const [alone, ...others] = sim.nodes
  sim.partition([alone], others)
  await sim.until(() => failures.some(({ observer }) => observer === alone.name), '2m')
  sim.heal()
  await sim.advance('10s')
  assert.deepEqual(
    failures.filter(({ observer, name }) => observer !== alone.name && name !== alone.name),
    [],
  )
})

test('reports no failure of a member that announces its restart and is back in 4 s', async (t) => {
  const { sim, failures } = await atRest(t, 7)
  for (const node of sim.nodes) {
    await sim.settled(node.cluster.shutdown({ restart: true }))
    node.kill()
    await sim.advance('4s')
    await node.restart()
    await sim.advance('5s')
  }
  assert.deepEqual(failures, [])
})

test('reports it after 5 s if it is not back, and at once without the announcement', async (t) => {
  const { sim, failures } = await atRest(t, 7)
  const knownAfter = async (index: number, restart: boolean) => {
    const { cluster, name } = sim.nodes[index]
    await sim.settled(cluster.shutdown({ restart }))
    return sim.until(() => failures.some((failure) => failure.name === name))
  }
  const announced = await knownAfter(1, true)
  assert.ok(announced > 4_500 && announced < 6_000, `${announced} ms`)
  await sim.advance('5s')
  assert.ok((await knownAfter(2, false)) < 500)
})

test('reports no failure when most members announce their restart together', async (t) => {
  const { sim, failures } = await atRest(t, 20)
  const restarting = sim.nodes.slice(4)
  const graceEndsAt = sim.now + 5_000
  await sim.settled(Promise.all(restarting.map(({ cluster }) => cluster.shutdown({ restart: true }))))
  for (const node of restarting) node.kill()
  await sim.advance('4s')
  assert.equal(failures.length, 0)
  // Each restart takes virtual time, so the last members can miss their grace period.
  const late: string[] = []
  for (const node of restarting) {
    await node.restart()
    if (sim.now > graceEndsAt) late.push(node.name)
  }
  await sim.advance('10s')
  assert.ok(late.length < restarting.length)
  assert.deepEqual(
    failures.filter(({ name }) => !late.includes(name)),
    [],
  )
})
