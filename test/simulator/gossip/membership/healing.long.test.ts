/** The traffic of a large cluster that loses half of its members, and gets them back. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CountedCluster } from '../../../support/simulated/counted-cluster.ts'

const MEMBERS = 80

/** Ends the partition. One member joins the other side, so that the time does not depend on reconnects. */
function heal(cluster: CountedCluster, limitMs: number): number {
  cluster.resetCounts()
  cluster.world.network.heal()
  cluster.world.join(cluster.nodes[0], cluster.nodes[MEMBERS - 1])
  const tookMs = cluster.untilAllList(MEMBERS, limitMs)
  cluster.world.run(8_000)
  return tookMs
}

test('loses half of the members, and heals while each state lists them as dead', async (t) => {
  const cluster = new CountedCluster(MEMBERS)
  const detectedMs = cluster.split(30_000)
  cluster.world.run(2_000)
  const loss = cluster.traffic
  const before = cluster.total('memberlist.msg.suspect')
  const healedMs = heal(cluster, 10_000)
  const suspicions = cluster.total('memberlist.msg.suspect') - before
  t.diagnostic(`${detectedMs} ms, ${loss.datagrams} datagrams; ${healedMs} ms, ${suspicions} suspicions`)
  await t.test('detects the loss within 30 s', () => assert.ok(detectedMs <= 30_000))
  await t.test('with at most 55,000 datagrams', () => assert.ok(loss.datagrams <= 55_000))
  await t.test('heals within 10 s', () => assert.ok(healedMs <= 10_000))
  await t.test('without a failure', () => assert.equal(cluster.failures.length, 0))
  await t.test('with at most 800 suspicions', () => assert.ok(suspicions <= 800))
})

test('heals after the other half was forgotten, on a fifth of a core', async (t) => {
  const cluster = new CountedCluster(MEMBERS)
  cluster.split(30_000)
  cluster.world.run(45_000)
  cluster.world.limitCpu(0.2)
  const healedMs = heal(cluster, 45_000)
  const { connections, datagrams } = cluster.traffic
  t.diagnostic(`${healedMs} ms, ${connections} connections, ${datagrams} datagrams`)
  await t.test('within 45 s', () => assert.ok(healedMs <= 45_000))
  await t.test('without a failure', () => assert.equal(cluster.failures.length, 0))
  await t.test('with at most 20 connections for each', () => assert.ok(connections <= 20 * MEMBERS))
})

test('a saturated cluster fails no reachable member when it heals in the middle of the detection', () => {
  const cluster = new CountedCluster(MEMBERS, 2)
  assert.equal(cluster.split(10_000), Number.POSITIVE_INFINITY)
  cluster.world.limitCpu(0.15)
  cluster.world.network.heal()
  assert.ok(cluster.untilAllList(MEMBERS, 60_000) <= 60_000)
  const firstHalf = new Set(cluster.nodes.slice(0, MEMBERS / 2).map(({ name }) => name))
  const wrong = cluster.failures.filter(
    ({ observer, name }) => firstHalf.has(observer) === firstHalf.has(name),
  )
  assert.equal(wrong.length, 0)
})
