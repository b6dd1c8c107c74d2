/** Push/pulls over a link whose round trip is a large part of `tcpTimeout`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALM, World } from '../../../support/simulated/simulator.ts'

const MINUTE = 60_000

for (const roundTripMs of [450, 900])
  test(`heals a partition with a round trip of ${roundTripMs / 10}% of tcpTimeout`, () => {
    const options = { tcpTimeout: 1_000, probeTimeout: 1_000, probeInterval: 2_000, rejoin: false }
    const world = new World({ seed: 1, options })
    const [one, other] = world.pool(2)
    world.run(5_000)
    world.split([one], [other])
    world.run(3 * MINUTE)
    assert.deepEqual(one.inStatus('failed'), [other.name])
    world.network.weather = { ...CALM, delay: [roundTripMs / 2, roundTripMs / 2] }
    world.network.heal()
    assert.ok(world.runUntil(() => world.isOneView(), MINUTE) < MINUTE)
  })

test('uses one connection for each periodic push/pull', () => {
  const world = new World({ seed: 1 })
  const nodes = world.pool(3)
  const counts = () => ({
    connections: world.network.counters.get('dialled'),
    pushPulls: nodes.reduce((sum, node) => sum + (node.stats()['memberlist.tcp.connect'] ?? 0), 0),
  })
  world.run(MINUTE)
  const before = counts()
  world.run(2 * MINUTE)
  const after = counts()
  assert.ok(after.pushPulls > before.pushPulls)
  assert.equal(after.connections - before.connections, after.pushPulls - before.pushPulls)
})
