/**
 * Firewalls, proxies and blackouts of a simulation. They lie about processes, and no
 * member may believe them.
 */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type SimulationOptions, simulate } from 'folkmoot/simulator'

async function simulation(t: TestContext, options: SimulationOptions) {
  const sim = await simulate(options)
  t.after(() => sim.end())
  return sim
}

/** The time in which a join fails. */
async function refusedAfter(sim: Awaited<ReturnType<typeof simulate>>, joined: Promise<unknown>) {
  const from = sim.now
  await assert.rejects(sim.settled(joined), { code: 'ERR_JOIN_FAILED' })
  return sim.now - from
}

test('rejects TCP at a firewall in one direction, and lets datagrams pass', async (t) => {
  const sim = await simulation(t, { nodes: 3, pool: 'apart' })
  const [first, second, third] = sim.nodes
  sim.reject({ from: first, to: second })
  assert.ok((await refusedAfter(sim, first.cluster.join([second.address]))) < 1_000)
  await sim.settled(second.cluster.join([first.address]))
  await sim.until(() => first.cluster.memberCount === 2)
  assert.ok((await sim.settled(first.cluster.ping(second.name))).rtt > 0)
  sim.reject({ to: third })
  assert.ok((await refusedAfter(sim, second.cluster.join([third.address]))) < 1_000)
  sim.heal()
  await sim.settled(second.cluster.join([third.address]))
})

test('accepts connections for a dead process at a proxy', async (t) => {
  const sim = await simulation(t, { nodes: 2, pool: 'apart' })
  const [first, second] = sim.nodes
  second.kill()
  assert.ok((await refusedAfter(sim, first.cluster.join([second.address]))) < 1_000)
  sim.proxy(second)
  assert.ok((await refusedAfter(sim, first.cluster.join([second.address]))) > 5_000)
})

test('declares nobody failed because of firewalls, proxies and blackouts', async (t) => {
  const failed: string[] = []
  const program = (cluster: Cluster) =>
    cluster.on('member-failed', ({ members }) => failed.push(...members.map(({ name }) => name)))
  const sim = await simulation(t, { nodes: 7, program })
  const [first, second, third] = sim.nodes
  sim.reject({ from: first })
  sim.reject({ to: second })
  for (let i = 0; i < 20; i++) {
    sim.proxy(third)
    sim.blackout(50 * (1 + (i % 10)), i % 3 === 0 ? undefined : sim.nodes[i % 7])
    await sim.advance('3s')
  }
  assert.deepEqual(failed, [])
  assert.ok(sim.isOneView)
})
