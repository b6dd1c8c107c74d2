/** The traffic of many joins in a large cluster, also when its members are short of CPU time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CountedCluster } from '../../../support/simulated/counted-cluster.ts'

test('does not gossip the member list back to the cluster after a join', () => {
  const cluster = new CountedCluster(70)
  const newcomer = cluster.join(1)
  cluster.world.run(5_000)
  // Its own join takes one short packet for each member. The list would add 12 copies of each entry.
  const bytes = cluster.total('memberlist.udp.sent', newcomer)
  assert.ok(bytes <= 70 * 260, `the newcomer has sent ${bytes} bytes`)
})

test('lists a lone newcomer everywhere without waiting for a tick', () => {
  const cluster = new CountedCluster(70)
  cluster.join(1)
  cluster.world.run(50)
  assert.equal(cluster.untilAllList(71, 0), 0)
})

test('joins 80 members to 70 others in waves of ten', async (t) => {
  const cluster = new CountedCluster(70)
  for (let wave = 0; wave < 8; wave++) {
    cluster.join(10)
    cluster.world.run(500)
  }
  const tookMs = cluster.untilAllList(150, 10_000)
  cluster.world.run(8_000)
  const { bytes, datagrams } = cluster.traffic
  t.diagnostic(`${tookMs} ms, ${bytes} bytes, ${datagrams} datagrams`)
  await t.test('with complete lists after 5 s', () => assert.ok(tookMs <= 5_000))
  await t.test('with at most 22 MB', () => assert.ok(bytes <= 22_000_000))
})

test('joins 80 members at once on an eighth of a core', async (t) => {
  const cluster = new CountedCluster(1)
  cluster.world.limitCpu(0.125)
  cluster.join(79)
  const tookMs = cluster.untilAllList(80, 45_000)
  cluster.world.run(20_000)
  const { connections, datagrams } = cluster.traffic
  t.diagnostic(`${tookMs} ms, ${connections} connections, ${datagrams} datagrams`)
  await t.test('with complete lists', () => assert.ok(tookMs <= 45_000))
  await t.test('without a failure', () => assert.equal(cluster.failures.length, 0))
  await t.test('with at most 35 connections for each', () => assert.ok(connections <= 35 * 80))
})

test('joins 100 members at 10 a second on a fifth of a core', async (t) => {
  const cluster = new CountedCluster(1)
  cluster.world.limitCpu(0.2)
  for (let i = 1; i < 100; i++) {
    cluster.join(1)
    cluster.world.run(100)
  }
  const tookMs = cluster.untilAllList(100, 30_000)
  const pushPulls = cluster.total('memberlist.tcp.connect')
  t.diagnostic(`${tookMs} ms, ${pushPulls} push/pulls`)
  await t.test('with complete lists', () => assert.ok(tookMs <= 30_000))
  await t.test('with at most four push/pulls for each', () => assert.ok(pushPulls <= 4 * 100))
})
