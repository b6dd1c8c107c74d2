/** What a digest does not cover, or a merged state does not correct: departures and user events. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { restingCluster } from './resting-cluster.ts'

const lists =
  (count: number) =>
  ({ cluster }: SimulatedProcess) =>
    cluster.members({ status: 'alive' }).length === count

test('ends the suspicions whose verdict it has missed when half of 70 members crash', async (t) => {
  const { sim, failed, untilAll } = await restingCluster(t, 70)
  for (const node of sim.nodes.slice(35)) node.kill()
  const ms = await untilAll(lists(35))
  assert.ok(ms <= 15_000, `${ms} ms`)
  assert.equal(failed.size, 35)
})

for (const seed of [1, 2, 3, 4])
  test(`has the events of the other side soon after a partition has healed, with seed ${seed}`, async (t) => {
    const { sim, untilAll } = await restingCluster(t, 12, {}, seed)
    const received = new Map(sim.nodes.map((node) => [node, new Set<string>()]))
    for (const [{ cluster }, names] of received) cluster.on('user-event', ({ name }) => names.add(name))
    sim.partition(sim.nodes.slice(6))
    await sim.advance('20s')
    for (const { cluster, name } of sim.nodes) await sim.settled(cluster.userEvent(name, ''))
    await sim.advance('20s')
    sim.heal()
    await untilAll(lists(12))
    const ms = await untilAll((node) => received.get(node)?.size === 12)
    assert.ok(ms <= 2_000, `${ms} ms`)
  })

test('rarely makes newcomers list the members that left while three others were asleep', async (t) => {
  const seeds = 16
  let misled = 0
  for (let seed = 1; seed <= seeds; seed++) {
    const { sim, untilAll } = await restingCluster(t, 8, {}, seed)
    const [first, leaver] = sim.nodes
    const sleepers = sim.nodes.slice(-3)
    for (const sleeper of sleepers) sleeper.pause()
    sim.partition(sleepers)
    await sim.settled(leaver.cluster.leave())
    leaver.kill()
    await sim.advance('70s')
    const [newcomer] = await sim.start(1, { seeds: [first.address] })
    await sim.advance('3s')
    sim.heal()
    for (const sleeper of sleepers) sleeper.resume()
    await sim.advance('10s')
    assert.ok((await untilAll(lists(8))) <= 10_000)
    if (newcomer.cluster.member(leaver.name) !== undefined) misled += 1
    await sim.end()
  }
  // An exchange with a random member can still be with the newcomer.
  t.diagnostic(`${misled} of ${seeds}`)
  assert.ok(misled <= seeds / 4)
})
