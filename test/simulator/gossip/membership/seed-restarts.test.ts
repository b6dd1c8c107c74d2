/** Seeds that leave, and then restart or keep running. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedNode, World } from '../../../support/simulated/simulator.ts'

const MINUTE = 60_000
const RETRY_INTERVAL_MS = 30_000
const NAME = 'seeds.example.org'

/** Five members, of which the first two are the seeds of all. Both seeds have left, and still run. */
function afterLeaves(kind: 'addresses' | 'a name' | 'a function' = 'addresses') {
  const world = new World({ seed: 3, options: { tombstoneTimeout: 2 * MINUTE } })
  const nodes = Array.from({ length: 5 }, () => world.add())
  const [seeds, others] = [nodes.slice(0, 2), nodes.slice(2)]
  const addresses = seeds.map(({ ip }) => ip)
  world.names.set(NAME, addresses)
  const start = (node: SimulatedNode) => {
    world.boot(node, { seeds: { addresses, 'a name': [NAME], 'a function': [] }[kind] })
    if (kind === 'a function') node.command({ type: 'found-seeds', seeds: addresses })
  }
  nodes.forEach(start)
  assert.ok(world.runUntil(() => world.isOneView(), MINUTE) < MINUTE)
  for (const seed of seeds) seed.command({ type: 'leave' })
  world.run(10_000)
  return { world, seeds, others, start }
}

for (const kind of ['addresses', 'a name', 'a function'] as const) {
  for (const downtime of [1_000, 5 * MINUTE]) {
    test(`seeds that are ${kind} rejoin the cluster after a leave and ${downtime} ms`, () => {
      const { world, seeds, start } = afterLeaves(kind)
      for (const seed of seeds) seed.kill()
      world.run(downtime)
      seeds.forEach(start)
      assert.ok(world.runUntil(() => world.isOneView(), RETRY_INTERVAL_MS) <= RETRY_INTERVAL_MS)
    })
  }
}

test('a seed that has left and keeps running stays out, also after it was reaped', () => {
  const { world, others } = afterLeaves()
  world.transitions.length = 0
  world.run(10 * MINUTE)
  const names = others.map(({ name }) => name)
  const seen = world.transitions.filter(({ observer, kind }) => names.includes(observer) && kind !== 'change')
  assert.deepEqual([...new Set(seen.map(({ kind }) => kind))], ['reap'])
})

test('a seed that has left and keeps running does not bring back a member that was reaped', () => {
  const { world, seeds, others } = afterLeaves()
  world.split(seeds, others)
  others[2].command({ type: 'leave' })
  world.run(10_000)
  others[2].kill()
  world.run(5 * MINUTE)
  world.network.heal()
  world.transitions.length = 0
  world.run(5 * MINUTE)
  const joins = world.transitions.filter(
    ({ observer, kind }) => observer === others[0].name && kind === 'join',
  )
  assert.deepEqual(joins, [])
})
