/** Clusters in which a sender sends each event once to every member. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { WITHOUT_LINKS } from '../../../../src/options/options.ts'
import { JudgedCluster } from './judged-cluster.ts'

const PLAIN = { options: { compression: false } }

async function total({ sim }: JudgedCluster, members: readonly SimulatedProcess[], counter: string) {
  const all = await sim.settled(Promise.all(members.map(({ cluster }) => cluster.stats())))
  return all.reduce((sum, stats) => sum + ({ ...stats.detector, ...stats.gossip }[counter] ?? 0), 0)
}

/** The UDP bytes that these members send for each event of a one-second stream. */
async function bytesPerEvent(cluster: JudgedCluster, members: readonly SimulatedProcess[], rate = 1_000) {
  const before = await total(cluster, members, 'memberlist.udp.sent')
  await cluster.stream(cluster.sim.nodes[0], 'tick', rate, 1)
  await cluster.sim.advance('1s')
  return ((await total(cluster, members, 'memberlist.udp.sent')) - before) / rate
}

test('sends one copy of an event to each member, and no member forwards it', async (t) => {
  const cluster = await JudgedCluster.start(t, 8, PLAIN)
  const [sender, ...others] = cluster.sim.nodes
  const bytes = await bytesPerEvent(cluster, [sender])
  assert.ok(bytes > 7 * 40 && bytes < 7 * 90, `${bytes} bytes`)
  assert.ok((await bytesPerEvent(cluster, others)) < 40)
  assert.equal(await total(cluster, others, 'events.missed'), 0)
  await cluster.judge()
})

test('repeats the last event, whose loss leaves no gap', async (t) => {
  const cluster = await JudgedCluster.start(t, 5)
  const [sender, receiver] = cluster.sim.nodes
  cluster.sim.blackout('50ms', sender)
  cluster.send(sender, 'only')
  assert.ok((await cluster.sim.until(() => cluster.delivered(receiver, 'only') === 1)) < 150)
})

test('gossips while a member lacks the mark, as a Serf agent does, from the middle of a stream', async (t) => {
  const cluster = await JudgedCluster.start(t, 4, PLAIN)
  const { sim } = cluster
  const [sender, seed, ...others] = sim.nodes
  await cluster.stream(sender, 'before', 200, 1)
  // Only forwarded events can reach the newcomer.
  const [agent] = await sim.start(1, { [WITHOUT_LINKS]: true } as object)
  sim.cut(sender, agent)
  await sim.settled(agent.cluster.join([seed.address]))
  await cluster.stream(sender, 'after', 200, 1)
  assert.ok((await total(cluster, [agent], 'events.missed')) < 20)
  assert.ok((await bytesPerEvent(cluster, others)) > 100)
  await cluster.judge()
  assert.equal(cluster.delivered(agent, 'after'), 200)
  await sim.settled(agent.cluster.leave())
  cluster.kill(agent)
  await sim.advance('20s')
  assert.ok((await bytesPerEvent(cluster, others)) < 40, 'gossip stops after its leave')
})

test('forwards no event among more than 33 members either', async (t) => {
  const cluster = await JudgedCluster.start(t, 40, PLAIN)
  assert.ok((await bytesPerEvent(cluster, cluster.sim.nodes.slice(1, 4), 200)) < 60)
  await cluster.judge()
})

test('delivers a stream across a one-way cut, and returns to gossip for it', async (t) => {
  const cluster = await JudgedCluster.start(t, 5, PLAIN)
  const [sender, deaf] = cluster.sim.nodes
  cluster.sim.cut(sender, deaf)
  await cluster.stream(sender, 'early', 200, 10)
  const missed = await total(cluster, [deaf], 'events.missed')
  await cluster.stream(sender, 'late', 200, 2)
  await cluster.sim.advance('1s')
  assert.equal(cluster.delivered(deaf, 'early') + cluster.delivered(deaf, 'late'), 2_400)
  assert.ok((await total(cluster, [deaf], 'events.missed')) - missed < 40)
  await cluster.judge()
  assert.equal(cluster.lost, 0)
})

test('completes the burst of a killed sender from the members that received it', async (t) => {
  const cluster = await JudgedCluster.start(t, 5)
  const [sender, deaf, witness] = cluster.sim.nodes
  await cluster.stream(sender, 'burst', 1_000, 0.2)
  cluster.sim.cut(sender, deaf)
  cluster.send(sender, 'burst', 2_000)
  await cluster.sim.until(() => cluster.delivered(witness, 'burst') > 300)
  cluster.kill(sender)
  await cluster.judge()
  assert.equal(cluster.delivered(deaf, 'burst'), cluster.delivered(witness, 'burst'))
})

test('delivers the streams of a sender that restarts during a partition', async (t) => {
  const cluster = await JudgedCluster.start(t, 5)
  const { sim } = cluster
  const [sender, seed, away] = sim.nodes
  await cluster.stream(sender, 'before', 200, 1)
  sim.partition([away])
  await cluster.stream(sender, 'before', 200, 1)
  await sim.advance('1s')
  cluster.kill(sender)
  await sender.restart({ seeds: [seed.address] })
  await sim.advance('20s')
  await cluster.stream(sender, 'after', 200, 2)
  await cluster.judge()
  assert.equal(cluster.delivered(seed, 'before') + cluster.delivered(seed, 'after'), 800)
  assert.equal(cluster.delivered(away, 'after'), 400)
})
