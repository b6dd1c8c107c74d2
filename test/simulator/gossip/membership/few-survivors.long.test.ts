/** Most members become unreachable together, or one is cut off from them, through the public API. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { presence } from 'folkmoot/presence'
import { type SimulatedProcess, type Simulation, type SimulationOptions, simulate } from 'folkmoot/simulator'
import { consulPoolOptions } from '../../../../src/stores/consul/consul-pool.ts'

const ROLL_CALL = 'silent in a roll call'
/** Without seeds, only failed members lead back to the cluster. */
const NO_SEEDS = { rejoin: { keepSeeds: false } }

/** A cluster at rest, and the names that each member has reported as failed. */
async function running(t: TestContext, options: SimulationOptions) {
  const failures = new Map<string, string[]>()
  const sim = await simulate({
    pool: 'formed',
    ...options,
    program: (cluster, { name }) => {
      const names: string[] = []
      failures.set(name, names)
      cluster.on('member-failed', ({ members }) => names.push(...members.map((one) => one.name)))
    },
  })
  t.after(() => sim.end())
  await sim.advance('3s')
  const [lone, ...others] = sim.nodes
  const failedAt = ({ name }: SimulatedProcess) => failures.get(name) ?? []
  /** What the majority has reported about itself. */
  const falseFailures = () => others.flatMap(failedAt).filter((name) => name !== lone.name)
  return { sim, lone, others, failedAt, falseFailures }
}

const aliveAt = ({ cluster }: SimulatedProcess) => cluster.members({ status: 'alive' }).length

/** Like `sim.until`, for conditions that are too costly to evaluate after each task. */
async function within(sim: Simulation, limitMs: number, condition: () => boolean): Promise<void> {
  for (const end = sim.now + limitMs; !condition(); await sim.advance(250))
    assert.ok(sim.now < end, `not within ${limitMs} ms: ${condition}`)
}

async function counted(sim: Simulation, { cluster }: SimulatedProcess, name: string): Promise<number> {
  const found = (await sim.settled(cluster.metrics())).find((one) => one.name === name)
  return found === undefined || found.type === 'histogram' ? 0 : (found.values[0]?.value ?? 0)
}

const { protocolVersion, restartGrace, reconnectTimeout } = consulPoolOptions(
  { datacenter: 'dc1', nodeName: 'web' },
  () => '0'.repeat(64),
)
const VARIANTS: Record<string, { options: ClusterOptions; seconds: number }> = {
  lan: { options: {}, seconds: 35 },
  local: { options: { profile: 'local' }, seconds: 35 },
  wan: { options: { profile: 'wan' }, seconds: 220 },
  'no TCP pings': { options: { tcpFallbackPings: false }, seconds: 35 },
  'no relays': { options: { indirectChecks: 0 }, seconds: 35 },
  'timings of consulPool()': { options: { protocolVersion, restartGrace, reconnectTimeout }, seconds: 35 },
}

for (const [variant, { options, seconds }] of Object.entries(VARIANTS))
  test(`a member that is cut off from nine others fails them within ${seconds} s, and harms none (${variant})`, async (t) => {
    const { sim, lone, others, failedAt, falseFailures } = await running(t, { nodes: 10, options })
    sim.partition([lone])
    await sim.until(() => failedAt(lone).length === others.length, seconds * 1_000)
    const deaths = (await sim.settled(lone.cluster.history())).filter(({ change }) => change === 'dead')
    assert.deepEqual(
      deaths.map(({ evidence, accuser }) => `${evidence} by ${accuser}`),
      others.map(() => `${ROLL_CALL} by ${lone.name}`),
    )
    sim.heal()
    await within(sim, (seconds * 1_000) / 7, () => sim.isOneView)
    await sim.advance('30s')
    assert.deepEqual(falseFailures(), [])
  })

for (const survivors of [1, 5])
  test(`${survivors} of 70 members fail the others within a minute, with few packets`, async (t) => {
    const { sim, failedAt } = await running(t, { nodes: 70 })
    const [group, lost] = [sim.nodes.slice(0, survivors), sim.nodes.slice(survivors)]
    sim.partition(group)
    for (const node of lost) node.kill()
    await sim.until(() => group.every((node) => failedAt(node).length >= lost.length), '60s')
    for (const node of group) {
      assert.deepEqual(new Set(failedAt(node)), new Set(lost.map(({ name }) => name)))
      const calls = await counted(sim, node, 'folkmoot.roll-call.pings')
      assert.ok(calls > 0 && calls <= 11 * lost.length, `${calls} pings`)
    }
  })

for (const profile of ['lan', 'local'] as const)
  test(`an outage of 20 s causes no verdict of a roll call (${profile})`, async (t) => {
    const { sim, lone, failedAt, falseFailures } = await running(t, { nodes: 12, options: { profile } })
    sim.partition([lone])
    await sim.advance('20s')
    sim.heal()
    await sim.advance('30s')
    assert.equal(await counted(sim, lone, 'folkmoot.roll-call.started'), 1)
    // One unconfirmed suspicion of the local profile lasts only 18 s.
    assert.ok(failedAt(lone).length <= (profile === 'local' ? 1 : 0), `${failedAt(lone)}`)
    assert.deepEqual(falseFailures(), [])
    assert.ok(sim.isOneView)
  })

test('an outage of 32 s does not empty the list of a member', async (t) => {
  const { sim, lone, failedAt, falseFailures } = await running(t, { nodes: 10 })
  sim.partition([lone])
  await sim.advance('32s')
  sim.heal()
  await sim.advance('10s')
  // Its first two suspicions have timed out, as they do in Serf.
  assert.ok(failedAt(lone).length <= 2, `${failedAt(lone)}`)
  assert.deepEqual(falseFailures(), [])
})

const MISSED = {
  crash: { cause: (node: SimulatedProcess) => node.kill(), status: 'failed' },
  leave: {
    cause: ({ cluster }: SimulatedProcess) => void cluster.leave().then(() => cluster.shutdown()),
    status: 'left',
  },
}

for (const [what, { cause, status }] of Object.entries(MISSED))
  for (const [nodes, seconds] of [
    [6, 3],
    [12, 3],
    [30, 3],
    [12, 15],
  ])
    test(`one of ${nodes} members learns of a ${what} during its outage of ${seconds} s within 6 s`, async (t) => {
      const { sim, lone, others, failedAt, falseFailures } = await running(t, { nodes })
      const [gone] = others
      sim.partition([lone])
      cause(gone)
      await sim.advance(seconds * 1_000)
      sim.heal()
      await within(sim, 6_000, () => lone.cluster.member(gone.name)?.status === status)
      assert.deepEqual(
        [...failedAt(lone), ...falseFailures()].filter((name) => name !== gone.name),
        [],
      )
    })

test('all of 80 members return within 5 s of the first contact after a long cut', async (t) => {
  const { sim, lone, others } = await running(t, { nodes: 80 })
  sim.partition([lone])
  // Only to save CPU time.
  for (const node of others) node.pause()
  await sim.advance('15m')
  assert.equal(aliveAt(lone), 1)
  for (const node of others) node.resume()
  await sim.advance('2s')
  sim.heal()
  await within(sim, 60_000, () => aliveAt(lone) > 1)
  await within(sim, 5_000, () => aliveAt(lone) === 80)
})

for (const tcp of ['broken', 'refused'])
  test(`the members return after a cut if TCP stays ${tcp}`, async (t) => {
    const { sim, lone, others, failedAt, falseFailures } = await running(t, { nodes: 12 })
    sim.partition([lone])
    await sim.until(() => failedAt(lone).length === others.length, '35s')
    sim.heal()
    if (tcp === 'refused') sim.reject({})
    else sim.weather = { breaks: 1 }
    await within(sim, 15_000, () => sim.isOneView)
    assert.deepEqual(falseFailures(), [])
  })

test('keeps members that respond only over TCP, or only through a relay', async (t) => {
  const { sim, lone, others, failedAt } = await running(t, { nodes: 48 })
  const [relay, overTcp, relayed, ...lost] = others
  sim.partition(lost)
  for (const node of lost) node.kill()
  for (const node of [lone, relay]) sim.cut(overTcp, node, 'udp')
  sim.cut(overTcp, relayed, 'udp')
  sim.cut(lone, relayed)
  sim.cut(relayed, lone)
  await within(sim, 60_000, () => lost.every(({ name }) => failedAt(lone).includes(name)))
  const history = await sim.settled(lone.cluster.history())
  const called = history.filter(({ evidence }) => evidence === ROLL_CALL).map(({ name }) => name)
  assert.ok(called.length > 0)
  assert.ok(!called.includes(overTcp.name) && !called.includes(relayed.name), `${called}`)
})

const ABSENCES = {
  'its process is suspended': { begin: 'pause', end: 'resume' },
  'it is muted by hostStall': { begin: 'block', end: 'unblock' },
} as const

for (const [what, { begin, end }] of Object.entries(ABSENCES))
  test(`a roll call has no verdict if the cut heals while ${what}`, async (t) => {
    const options = { hostStall: { after: 1_000, action: 'fail' } } as const
    const { sim, lone, failedAt, falseFailures } = await running(t, { nodes: 12, options })
    sim.partition([lone])
    await sim.advance('22s')
    assert.equal(await counted(sim, lone, 'folkmoot.roll-call.started'), 1)
    lone[begin]()
    await sim.advance('2s')
    sim.heal()
    await sim.advance('60s')
    lone[end]()
    await within(sim, 40_000, () => sim.isOneView)
    await sim.advance('15s')
    // Its own suspicions from the cut can have timed out.
    assert.ok(failedAt(lone).length <= 4, `${failedAt(lone)}`)
    assert.deepEqual(falseFailures(), [])
  })

test('members that it has reaped during the cut do not leave on the other side', async (t) => {
  const options = { reconnectTimeout: 5_000, reapInterval: 1_000 }
  const { sim, lone, others } = await running(t, { nodes: 10, options })
  const gone: string[] = []
  for (const { cluster } of others)
    cluster.on('member-leave', ({ members }) => gone.push(...members.map(({ name }) => name)))
  sim.partition([lone])
  await within(sim, 45_000, () => lone.cluster.members().length === 1)
  sim.heal()
  await sim.settled(lone.cluster.join([others[0].address]))
  await within(sim, 10_000, () => sim.isOneView)
  assert.deepEqual(gone, [])
})

test('presence and resync follow the verdicts and the return', async (t) => {
  const { sim, lone, others } = await running(t, { nodes: 8 })
  const all = await sim.settled(Promise.all(sim.nodes.map(({ cluster }) => presence(cluster, 'online'))))
  for (const online of all) online.add('room', 1)
  const counts = () => all.map((online) => online.get('room').length)
  const received: string[] = []
  await sim.settled(lone.cluster.subscribe('news', (message) => void received.push(message.text())).ready)
  await within(sim, 5_000, () => counts().every((count) => count === 8))
  sim.partition([lone])
  await within(sim, 35_000, () => aliveAt(lone) === 1)
  assert.equal(counts()[0], 1)
  await sim.settled(others[0].cluster.publish('news', 'missed'))
  let resyncs = 0
  lone.cluster.on('resync', () => resyncs++)
  sim.heal()
  await within(sim, 10_000, () => counts().every((count) => count === 8) && resyncs > 0)
  await sim.settled(others[0].cluster.publish('news', 'after'))
  await within(sim, 1_000, () => received.length > 0)
  assert.deepEqual(received, ['after'])
})

test('a partition heals as soon among 60 old failed members as without them', async (t) => {
  const { sim } = await running(t, { nodes: 4, pool: 'joined', options: NO_SEEDS })
  const live = [...sim.nodes]
  const isWhole = () => live.every((node) => aliveAt(node) === live.length)
  for (let count = 0; count < 60; count += 5) {
    const pods = await sim.start(5)
    await sim.advance('2s')
    for (const pod of pods) pod.kill()
    await within(sim, 60_000, isWhole)
  }
  for (let i = 0; i < 5; i++) {
    sim.partition(live.slice(0, 2))
    await sim.advance(90_000 + 4_300 * i)
    sim.heal()
    // One reconnect interval, and a dial that the cut has swallowed.
    await within(sim, 41_000, isWhole)
  }
  const before = await counted(sim, live[0], 'folkmoot.reconnect.attempts')
  await sim.advance('5m')
  assert.ok((await counted(sim, live[0], 'folkmoot.reconnect.attempts')) - before <= 30)
})
