/** Members whose turns all run late wait longer, and still detect failures. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CountedCluster } from '../../../support/simulated/counted-cluster.ts'

const MEMBERS = 20
const TURN_MS = 800

function lateCluster(): CountedCluster {
  const cluster = new CountedCluster(MEMBERS)
  for (const node of cluster.nodes) node.slow(TURN_MS)
  cluster.world.run(10_000)
  return cluster
}

test('suspects no healthy member', () => {
  const cluster = lateCluster()
  cluster.world.run(60_000)
  for (const node of cluster.nodes) node.slow(0)
  cluster.world.run(2 * TURN_MS)
  assert.equal(cluster.total('memberlist.msg.suspect'), 0)
})

test('detects a crash within 30 s', (t) => {
  const cluster = lateCluster()
  cluster.nodes[0].kill()
  const tookMs = cluster.untilAllList(MEMBERS - 1, 120_000)
  t.diagnostic(`${tookMs} ms`)
  assert.ok(tookMs <= 30_000)
})

test('detects an unreachable member within a minute', (t) => {
  const cluster = lateCluster()
  const [victim, ...others] = cluster.nodes
  cluster.world.split([victim], others)
  victim.kill()
  const tookMs = cluster.untilAllList(MEMBERS - 1, 120_000)
  t.diagnostic(`${tookMs} ms`)
  assert.ok(tookMs <= 60_000)
})

test('fails no probe if it is the only punctual member of a large cluster', (t) => {
  const cluster = new CountedCluster(40)
  const [punctual, ...others] = cluster.nodes
  // The load rises, as it does while members join.
  for (const turnMs of [400, 700, 1_000, 1_300]) {
    for (const node of others) node.slow(turnMs)
    cluster.world.run(15_000)
  }
  const failedProbes = cluster.total('probe.failed', [punctual])
  t.diagnostic(`${failedProbes} of ${cluster.total('probe.started', [punctual])} probes failed`)
  assert.equal(failedProbes, 0)
})
