/** New processes beside events from before their start, judged by `EventRule`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { History } from './history.ts'
import { JudgedCluster } from './judged-cluster.ts'

test('ignores old events after the seed and another member have restarted together', async (t) => {
  const history = await History.start(t, { seed: 1, members: 3 })
  const [seed, other, sender] = history.members
  history.cluster.send(sender, 'deploy', 5)
  await history.wait(60_000)
  for (const member of [seed, other]) history.exit(member, 'kill')
  await history.wait(2_000)
  for (const member of [seed, other]) await history.boot(member)
  await history.judge()
  history.cluster.judgeExcesses('ignored')
})

for (const restarted of ['a busy sender continues', 'a busy sender restarts with them']) {
  test(`reports no old events to members that find each other first while ${restarted}`, async (t) => {
    const history = await History.start(t, { seed: 1, members: 4 })
    const [seed, other, sender] = history.members
    const group = restarted.endsWith('continues') ? [seed, other] : [seed, other, sender]
    history.setRate(sender, 4)
    await history.wait(60_000)
    for (const member of group) history.exit(member, 'restart')
    await history.wait(300)
    for (const member of group) await history.boot(member)
    await history.wait(8_000)
    for (const member of group)
      assert.ok(history.cluster.delivered(member, 'tick') >= 30, 'they do not wait for a periodic push/pull')
    await history.judge()
    history.cluster.judgeExcesses('ignored')
    assert.equal(history.cluster.lost, 0)
  })
}

for (const [kind, rate] of Object.entries({ idle: 0, busy: 4 })) {
  test(`ignores the old events of a sender that exits after only its packets have arrived: ${kind}`, async (t) => {
    const history = await History.start(t, { seed: 1, members: 3 })
    const [seed, other, sender] = history.members
    history.cluster.send(sender, 'deploy', 5)
    history.setRate(sender, rate)
    // An event in flight would be the first contact of the new processes.
    await history.wait(30_100)
    for (const member of [seed, other]) {
      history.cluster.sim.cut(member, sender)
      history.exit(member, 'kill')
    }
    for (const member of [seed, other]) await history.boot(member)
    await history.wait(3_000)
    history.exit(sender, 'kill')
    await history.wait(70_000)
    await history.cluster.judge()
    history.cluster.judgeExcesses('ignored')
  })
}

test('ignores the old events of the other side after it has joined during a partition', async (t) => {
  const history = await History.start(t, { seed: 1, members: 3 })
  const { cluster } = history
  const far = history.members[2]
  history.setRate(far, 4)
  await history.wait(5_000)
  cluster.sim.partition([far])
  await history.wait(60_000)
  const added = history.add()
  cluster.sim.partition([far])
  await added
  await history.wait(60_000)
  await history.judge()
  cluster.judgeExcesses('ignored')
})

test('ignores an old event that has waited for its sender to find a peer', async (t) => {
  for (const seed of [1, 2, 3]) {
    await t.test(`seed ${seed}`, async (t) => {
      const cluster = await JudgedCluster.start(t, 1, { seed })
      const { sim } = cluster
      const [lone] = sim.nodes
      cluster.send(lone, 'deploy')
      await sim.advance('1m')
      const [first] = await sim.start(1)
      await sim.start(3, { seeds: [first.address] })
      await sim.until(() => first.cluster.members().length === 4)
      await sim.settled(lone.cluster.join([first.address]))
      await cluster.judge()
      cluster.judgeExcesses('ignored')
    })
  }
})

test('ignores an event that was sent right before a join that ignores old events', async (t) => {
  const cluster = await JudgedCluster.start(t, 1, { weather: { delay: [50, 50] } })
  const { sim } = cluster
  const [founder] = sim.nodes
  const [newcomer] = await sim.start(1)
  const joined = newcomer.cluster.join([founder.address], { ignoreOldEvents: true })
  await sim.advance(90)
  cluster.send(founder, 'deploy')
  await sim.settled(joined)
  await cluster.judge()
  assert.equal(cluster.delivered(newcomer, 'deploy'), 0)
})

test('delivers to a founder what its first peer has sent before joining', async (t) => {
  const cluster = await JudgedCluster.start(t, 1)
  const { sim } = cluster
  const [founder] = sim.nodes
  const [newcomer] = await sim.start(1)
  cluster.send(newcomer, 'hello')
  await sim.advance('10s')
  await sim.settled(newcomer.cluster.join([founder.address]))
  await cluster.judge()
  assert.equal(cluster.delivered(founder, 'hello'), 1)
})

for (const seed of [9, 15]) {
  test(`replays no event after a later one to a snapshot's member behind a partition, seed ${seed}`, async (t) => {
    const history = await History.start(t, { seed, members: 5, hasSnapshots: true, greets: true })
    const { sim } = history.cluster
    const [first, busy, killed, leaver, quiet] = history.members
    history.setRate(first, 1)
    history.setRate(busy, 4)
    history.setRate(quiet, 0.3)
    await history.wait(8_000)
    sim.partition([first])
    await history.wait(100)
    history.exit(killed, 'kill')
    history.exit(leaver, 'leave')
    history.exit(first, 'restart')
    await history.wait(3_000)
    for (const member of [killed, leaver, first]) await history.boot(member)
    await history.wait(2_000)
    sim.heal()
    await history.wait(10_000)
    await history.judge()
    history.cluster.judgeExcesses('replayed')
  })
}
