/** Events during a network partition, judged by `EventRule`. No other packet is lost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JudgedCluster } from './judged-cluster.ts'

// Each case has more events than `eventBuffer`, so a push/pull does not carry the quiet one.
for (const { members, perSecond, seconds, exits } of [
  { members: 5, perSecond: 50, seconds: 12, exits: false },
  { members: 3, perSecond: 20, seconds: 30, exits: false },
  { members: 3, perSecond: 20, seconds: 30, exits: true },
]) {
  const sender = exits ? 'a quiet sender that has exited' : 'a quiet sender'
  test(`repairs the last event of ${sender}, beside a busy one, after ${seconds} s`, async (t) => {
    const cluster = await JudgedCluster.start(t, members)
    const { sim } = cluster
    const [quiet, busy, away] = sim.nodes
    cluster.send(quiet, 'revoke')
    cluster.send(busy, 'tick')
    await sim.advance('15s')
    sim.partition([away])
    cluster.send(quiet, 'revoke')
    await cluster.stream(busy, 'tick', perSecond, 5)
    if (exits) cluster.kill(quiet)
    await cluster.stream(busy, 'tick', perSecond, seconds - 5)
    await cluster.judge()
    if (!exits) assert.equal(cluster.delivered(away, 'revoke'), 2)
  })
}

for (const { perSecond, seconds } of [
  { perSecond: 50, seconds: 20 },
  { perSecond: 100, seconds: 8 },
  { perSecond: 500, seconds: 2 },
]) {
  test(`repairs the first events of a sender, after ${seconds} s at ${perSecond} a second`, async (t) => {
    const cluster = await JudgedCluster.start(t, 3)
    const [sender, , away] = cluster.sim.nodes
    cluster.sim.partition([away])
    await cluster.stream(sender, 'drop', perSecond, seconds)
    await cluster.judge()
    assert.equal(cluster.delivered(away, 'drop'), perSecond * seconds)
  })
}

test('reports the first events of a sender that it no longer keeps', async (t) => {
  const cluster = await JudgedCluster.start(t, 2)
  const [sender, away] = cluster.sim.nodes
  cluster.sim.partition([away])
  await cluster.stream(sender, 'drop', 2_000, 5)
  await cluster.judge()
  assert.ok(cluster.delivered(away, 'drop') >= 8_192, 'the sender keeps its last 8,192 events')
  assert.ok(cluster.lost > 0, 'the partition outlasts that buffer')
})

test('delivers the events of the other side to a member that joined during a partition', async (t) => {
  const cluster = await JudgedCluster.start(t, 4)
  const { sim } = cluster
  const [near, , far, beside] = sim.nodes
  sim.partition([far, beside])
  await cluster.stream(near, 'near', 10, 10)
  const [newcomer] = await sim.start(1, { seeds: [near.address] })
  sim.partition([far, beside])
  await sim.advance('5s')
  await cluster.stream(far, 'far', 10, 2)
  await cluster.judge()
  assert.equal(cluster.delivered(newcomer, 'far'), 20)
  assert.equal(cluster.delivered(newcomer, 'near'), 0, 'old events stay ignored')
  assert.equal(cluster.lost, 0)
})
