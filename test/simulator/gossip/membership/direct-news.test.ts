/** Above 33 members, a member sends its join, tags and leave to all others, and nobody forwards them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { CountedCluster } from '../../../support/simulated/counted-cluster.ts'
import { restingCluster } from './resting-cluster.ts'

const MEMBERS = 40
const KEYS = ['HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=']
const SENT_BYTES = 'memberlist.udp.sent'

type Resting = Awaited<ReturnType<typeof restingCluster>>

/** Replaces members, two a second. Returns the bytes that a bystander sends for each. */
async function deploy({ sim, total, untilAll }: Resting, count: number): Promise<number> {
  const leaving = sim.nodes.slice(-count)
  const bystanders = sim.nodes.slice(1, -count)
  const before = await total(SENT_BYTES, bystanders)
  for (const { cluster } of leaving) {
    await sim.start(1)
    void cluster.leave().then(() => cluster.shutdown())
    await sim.advance(500)
  }
  await sim.advance('2s')
  await untilAll(() => sim.isOneView)
  return Math.round(((await total(SENT_BYTES, bystanders)) - before) / bystanders.length / count)
}

for (const [name, options] of [
  ['without keys', {}],
  ['with keys', { encryptionKeys: KEYS }],
] as const)
  test(`costs a bystander at most 1,200 bytes for each replaced member, ${name}`, async (t) => {
    const resting = await restingCluster(t, 48, options)
    const bytes = await deploy(resting, 8)
    assert.ok(resting.sim.isOneView)
    assert.deepEqual([...resting.failed], [])
    assert.ok(bytes <= 1_200, `${bytes} bytes`)
  })

for (const [name, members, options] of [
  ['among 30 members', 30, {}],
  ['with extraGossipRounds: 0', MEMBERS, { extraGossipRounds: 0 }],
] as const)
  test(`gossips a deploy ${name}`, async (t) => {
    const resting = await restingCluster(t, members, options)
    await deploy(resting, 2)
    assert.ok(resting.sim.isOneView)
    assert.equal(await resting.total('news.sent'), 0)
  })

test('completes a deploy at 20% packet loss without a failure', async (t) => {
  const resting = await restingCluster(t, MEMBERS)
  resting.sim.weather = { ...resting.sim.weather, loss: 0.2 }
  await deploy(resting, 4)
  assert.ok(resting.sim.isOneView)
  assert.deepEqual([...resting.failed], [])
})

test('repeats new tags to a member that was unreachable, without the help of digests', async (t) => {
  const { sim, untilAll, failed } = await restingCluster(t, MEMBERS, { pushPullInterval: 0 })
  const [, absent] = sim.nodes
  // Only a member with push/pulls sends direct news.
  const [changing] = await sim.start(1, { pushPullInterval: 86_400_000 })
  await sim.advance('5s')
  sim.cut(changing, absent, 'udp')
  await sim.settled(changing.cluster.setTags({ state: 'ready' }))
  await sim.advance('1s')
  assert.equal(absent.cluster.member(changing.name)?.tags.state, undefined, 'another member has forwarded it')
  sim.heal()
  const tookMs = await untilAll(({ cluster }) => cluster.member(changing.name)?.tags.state === 'ready')
  assert.ok(tookMs <= 1_000, `${tookMs} ms`)
  assert.deepEqual([...failed], [])
})

test('introduces newcomers that join together through different seeds, with pushPullInterval: 0', async (t) => {
  const sim = await simulate({ nodes: 1, pool: 'apart', options: { pushPullInterval: 0 } })
  t.after(() => sim.end())
  while (sim.nodes.length < 35) {
    await sim.start(1, { seeds: [sim.nodes[0].address] })
    await sim.advance(100)
  }
  await sim.advance('3s')
  const pair = await sim.start(2)
  await sim.settled(Promise.all(pair.map(({ cluster }, i) => cluster.join([sim.nodes[i].address]))))
  await sim.advance('3s')
  assert.equal(pair[0].cluster.member(pair[1].name)?.status, 'alive')
  assert.equal(pair[1].cluster.member(pair[0].name)?.status, 'alive')
})

test('tells a member of new tags although their origin never reaches it', async (t) => {
  const { sim, untilAll } = await restingCluster(t, MEMBERS)
  const [, absent, changing] = sim.nodes
  sim.cut(changing, absent, 'udp')
  await sim.settled(changing.cluster.setTags({ state: 'ready' }))
  const tookMs = await untilAll(({ cluster }) => cluster.member(changing.name)?.tags.state === 'ready')
  assert.ok(tookMs <= 5_000, `${tookMs} ms`)
})

test('combines 200 changes of tags within a second into at most 1,200 packets', async (t) => {
  const { sim, total, untilAll } = await restingCluster(t, MEMBERS)
  const [, changing] = sim.nodes
  const before = await total('news.sent')
  const calls: Promise<void>[] = []
  for (let load = 1; load <= 200; load++) {
    calls.push(changing.cluster.setTags({ load: `${load}` }))
    await sim.advance(5)
  }
  await sim.settled(Promise.all(calls))
  assert.equal(await untilAll(({ cluster }) => cluster.member(changing.name)?.tags.load === '200'), 0)
  const packets = (await total('news.sent')) - before
  assert.ok(packets <= 1_200, `${packets} packets`)
})

for (const ending of ['a crash', 'a leave'])
  test(`confirms the join of a member that restarts after ${ending} within 100 ms`, () => {
    const { world, nodes } = new CountedCluster(MEMBERS)
    const [seed, restarting] = nodes
    if (ending === 'a leave') {
      const left = restarting.command({ type: 'leave' })
      world.runUntil(() => left.outcome !== undefined, 10_000)
    }
    restarting.kill()
    world.run(200)
    world.boot(restarting)
    const joined = world.join(restarting, seed)
    world.run(100)
    assert.equal(joined.outcome?.ok, true)
  })

test('does not tell all members of a newcomer whose name is taken', () => {
  const cluster = new CountedCluster(70)
  const { world, nodes } = cluster
  const rival = world.startOne({ nodeName: nodes[5].name })
  world.join(rival, nodes[0])
  world.run(1_000)
  const involved = nodes.filter((node) => node.isUp && cluster.total('memberlist.conflict', [node]) > 0)
  assert.ok(involved.length > 0 && involved.length <= 20, `${involved.length} members saw the conflict`)
})

for (const [how, members, delayMs] of [
  ['sends', MEMBERS, 150],
  ['gossips', MEMBERS, 400],
  ['gossips', 200, 150],
] as const)
  test(`${how} its join among ${members} members if each packet takes ${delayMs} ms`, () => {
    const cluster = new CountedCluster(members)
    const { network } = cluster.world
    network.weather = { ...network.weather, delay: [delayMs, delayMs] }
    const newcomer = cluster.join(1)
    assert.ok(cluster.untilAllList(members + 1, 10_000) <= 10_000)
    const packets = cluster.total('news.sent', newcomer)
    assert.ok(how === 'sends' ? packets >= members : packets === 0, `${packets} packets`)
  })
