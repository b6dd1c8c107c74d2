/**
 * Leaves and prunes in large clusters. 99% of the members must see a leave, and none a failure,
 * when the process exits two seconds after its leave began. After many prunes the traffic must end
 * within a minute. `SCALE=2.5` has 200 members that stay, and takes some minutes.
 */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SEED, scaled } from '../../../support/scale.ts'
import { type SimulatedNode, World } from '../../../support/simulated/simulator.ts'

const MINUTE = 60_000
const LEAVERS = 10
const STAYING = scaled(80)
const PRUNED = scaled(20)
const MEMBERS = STAYING + PRUNED
/** The time for which the idle traffic is measured. */
const WINDOW = 10_000

/** Checks the condition once in a virtual second. */
function comesTrue(world: World, limit: number, condition: () => boolean): boolean {
  return world.runUntilEvery(1_000, condition, limit) < Number.POSITIVE_INFINITY
}

function formed(seed: number, count: number): { world: World; nodes: SimulatedNode[] } {
  const world = new World({ seed, handling: 'share', options: { reconnectInterval: 0 } })
  const nodes = world.pool(count)
  assert.ok(
    comesTrue(world, 5 * MINUTE, () => world.isOneView()),
    'the cluster formed',
  )
  return { world, nodes }
}

function leaves(seed: number) {
  const { world, nodes } = formed(seed, STAYING)
  const informed: number[] = []
  for (let i = 0; i < LEAVERS; i++) {
    const leaver = nodes[3 + i * 7]
    const others = nodes.filter((node) => node.isUp && node !== leaver)
    leaver.command({ type: 'leave' })
    world.run(2_000)
    leaver.kill()
    world.run(2_000)
    informed.push(others.filter((node) => node.inStatus('left').includes(leaver.name)).length / others.length)
  }
  // Longer than any suspicion lasts in a cluster of this size.
  world.run(30_000)
  const failed = world.transitions.filter(({ kind }) => kind === 'failed').length
  assert.equal(failed, 0, 'nobody saw a failure')
  assert.ok(Math.min(...informed) >= 0.99, `${informed}`)
  return { members: STAYING, leavers: LEAVERS, leastInformed: Math.min(...informed), failed }
}

function prunes(seed: number) {
  const { world, nodes } = formed(seed + 1, MEMBERS)
  const gone = nodes.slice(MEMBERS - PRUNED)
  const stay = nodes.slice(0, MEMBERS - PRUNED)
  for (const node of gone) node.kill()
  const isSeen = () => stay.every((node) => node.inStatus('failed').length === gone.length)
  assert.ok(comesTrue(world, 20 * MINUTE, isSeen), 'all are failed')
  world.run(WINDOW)
  const before = traffic(world, WINDOW)
  for (const { name } of gone) stay[0].command({ type: 'force-leave', name, prune: true })
  const during = traffic(world, MINUTE)
  const after = traffic(world, WINDOW)
  // Gossip sometimes misses a member, and a packet may hold many prunes. No push/pull repeats them,
  // so that member reaps the others later.
  const listed = stay.reduce((sum, node) => sum + node.members.size - stay.length, 0)
  const missed = listed / (stay.length * PRUNED)
  assert.ok(missed < 0.002, `${listed} of ${stay.length * PRUNED} prunes were missed`)
  assert.ok(after < before * 1.1, `${after} bytes in 10 s afterwards, ${before} before`)
  return { members: MEMBERS, pruned: PRUNED, missed, bytesIn10s: { before, after }, bytesInTheMinute: during }
}

function traffic(world: World, time: number): number {
  const before = world.network.counters.get('bytes')
  world.run(time)
  return world.network.counters.get('bytes') - before
}

test('spreads a leave to 99% of the members within two seconds', (t) => {
  t.diagnostic(JSON.stringify(leaves(SEED)))
})

test('spreads many prunes, and is quiet after a minute', (t) => {
  t.diagnostic(JSON.stringify(prunes(SEED)))
})
