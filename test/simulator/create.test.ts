/** The wait of `create()` for the first attempt to join, which the program of a process follows. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type SimulatedProcess, type SimulationOptions, simulate } from 'folkmoot/simulator'

const OURS = { encryptionKeys: ['AAECAwQFBgcICQoLDA0ODw=='] }
const THEIRS = { encryptionKeys: ['Dw4NDAsKCQgHBgUEAwIBAA=='] }
const REFUSED = { code: 'ERR_JOIN_REFUSED', reason: 'key' }
const never = () => new Promise<string[]>(() => undefined)
const ipOf = ({ address }: SimulatedProcess) => address.split(':')[0]

/** `starts` has what each program has seen at its first line, and the events that it got later. */
async function simulation(t: TestContext, options: SimulationOptions) {
  const starts: { name: string; at: number; members: number; events: string[] }[] = []
  const program = (cluster: Cluster, { name }: SimulatedProcess) => {
    const events: string[] = []
    starts.push({ name, at: Date.now(), members: cluster.memberCount, events })
    for (const type of ['member-join', 'connection', 'owners-changed'] as const)
      cluster.on(type, () => events.push(type))
  }
  const sim = await simulate({ ...options, program })
  t.after(() => sim.end())
  return { sim, starts, last: () => starts[starts.length - 1] }
}

for (const pool of ['joined', 'formed'] as const)
  test(`a program starts after the join in the pool ${pool}, and gets its events`, async (t) => {
    const { sim, starts, last } = await simulation(t, { nodes: 3, pool })
    assert.deepEqual(
      starts.filter(({ members }) => members < 2),
      [],
    )
    const [late] = await sim.start(1)
    assert.equal(last().members, 4)
    late.kill()
    await late.restart()
    assert.equal(last().members, 4)
    assert.deepEqual(new Set(last().events), new Set(['member-join', 'connection', 'owners-changed']))
  })

test('a process that the pool refuses does not run its program', async (t) => {
  const { sim, starts } = await simulation(t, { nodes: 2, options: OURS })
  await assert.rejects(sim.start(1, THEIRS), REFUSED)
  assert.equal(starts.length, 2)
  assert.equal(sim.nodes[2].isUp, false)
})

test('a process that cannot reach the pool runs alone, and the test is told', async (t) => {
  const { sim, last } = await simulation(t, { nodes: 2 })
  const [, node] = sim.nodes
  node.kill()
  sim.partition([node])
  await assert.rejects(node.restart(), { code: 'ERR_JOIN_FAILED' })
  assert.deepEqual([last().name, last().members], ['n2', 1])
})

test('a member that starts alone gets no owners-changed', async (t) => {
  const { sim, last } = await simulation(t, { nodes: 1, pool: 'apart', options: { seeds: [] } })
  await sim.advance('10s')
  assert.ok(!last().events.includes('owners-changed'))
})

test('waits for the seeds, but only briefly for those that are silent', async (t) => {
  const { sim, last } = await simulation(t, { nodes: 2, pool: 'apart' })
  const [seed, silent] = sim.nodes
  sim.partition([silent])
  silent.pause()
  const slow = () => new Promise<string[]>((resolve) => setTimeout(resolve, 2_000, [seed.address]))
  for (const [title, seeds, seconds, hasJoined] of [
    ['a seed', [seed.address], 0, true],
    ['a seed beside a silent one', [silent.address, seed.address], 1, true],
    ['a silent seed', [silent.address], 4, false],
    ['a slow function', [slow], 2, true],
    ['a function that hangs', [never], 4, false],
    ['a seed beside a function that hangs', [never, seed.address], 0, true],
  ] as const) {
    const from = Date.now()
    await sim.start(1, { seeds })
    assert.equal(Math.round((last().at - from) / 1_000), seconds, title)
    assert.equal(last().members > 1, hasJoined, title)
  }
})

test('rejects only if every other address of the seeds refuses', async (t) => {
  const { sim } = await simulation(t, { nodes: 3, pool: 'apart', options: THEIRS })
  const [one, two, down] = sim.nodes
  down.kill()
  sim.names.set('foreign.test', [one, two].map(ipOf))
  sim.names.set('mixed.test', [one, down].map(ipOf))
  for (const seeds of [[one.address], [one.address, two.address], ['foreign.test'], [() => [one.address]]])
    await assert.rejects(sim.start(1, { ...OURS, seeds }), {
      ...REFUSED,
      message: /catch this error from Cluster.create/,
    })
  for (const seeds of [
    [one.address, down.address],
    ['mixed.test'],
    [one.address, 'unknown.test'],
    [one.address, never],
    [one.address, () => Promise.reject(new Error('no list'))],
  ]) {
    const [{ cluster }] = await sim.start(1, { ...OURS, seeds })
    assert.equal(cluster.connection, 'joining')
  }
})

test('its own address in a name does not count as another seed', async (t) => {
  const { sim } = await simulation(t, { nodes: 2, pool: 'apart', options: THEIRS })
  const [, node] = sim.nodes
  node.kill()
  sim.names.set('web.test', sim.nodes.map(ipOf))
  await assert.rejects(node.restart({ ...OURS, seeds: ['web.test'] }), REFUSED)
})

test('starts beside a seed with another label, and reports the refusal', async (t) => {
  const { sim } = await simulation(t, { nodes: 1, pool: 'apart', options: { label: 'red' } })
  const [{ cluster }] = await sim.start(1, { label: 'blue', seeds: [sim.nodes[0].address] })
  await assert.rejects(sim.settled(cluster.waitForJoin()), { code: 'ERR_JOIN_REFUSED', reason: 'label' })
})
