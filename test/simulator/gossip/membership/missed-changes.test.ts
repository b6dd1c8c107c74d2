/** A member that has missed a change has it soon after the network works again. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { restingCluster } from './resting-cluster.ts'

const MAX_DELAY_MS = 5_000
/** A departure is checked first. */
const MAX_DEPARTURE_DELAY_MS = 10_000
const OUTAGE_MS = 900
const RARE_PUSH_PULLS = { pushPullInterval: 3_600_000 }

const lists = ({ cluster }: SimulatedProcess, { name }: SimulatedProcess) =>
  cluster.member(name)?.status === 'alive'

for (const [nodes, isBusy] of [
  [12, true],
  [40, false],
] as const)
  test(`lists six newcomers that outages have hidden, among ${nodes}${isBusy ? ' with changing tags' : ''}`, async (t) => {
    const { sim, failed, untilAll } = await restingCluster(t, nodes, RARE_PUSH_PULLS)
    if (isBusy)
      setInterval(() => sim.nodes[0].cluster.setTags({ at: `${sim.now}` }).catch(() => undefined), 500)
    for (let round = 0; round < 6; round++) {
      for (const node of sim.nodes.slice(1, 5)) sim.blackout(OUTAGE_MS, node)
      const [newcomer] = await sim.start(1)
      const tookMs = await untilAll((node) => lists(node, newcomer))
      assert.ok(tookMs <= MAX_DELAY_MS, `${tookMs} ms in round ${round}`)
      await sim.advance(1_300)
    }
    assert.deepEqual([...failed], [])
  })

test('reports restarts that outages have hidden', async (t) => {
  const { sim, untilAll } = await restingCluster(t, 12, RARE_PUSH_PULLS)
  for (const restarted of sim.nodes.slice(-4)) {
    for (const node of sim.nodes.slice(1, 5)) sim.blackout(OUTAGE_MS, node)
    restarted.kill()
    await restarted.restart({ seeds: [sim.nodes[0].address], tags: { version: '2' } })
    const tookMs = await untilAll(({ cluster }) => cluster.member(restarted.name)?.tags.version === '2')
    assert.ok(tookMs <= MAX_DELAY_MS, `${tookMs} ms`)
    await sim.advance('3s')
  }
})

test('reports leaves that outages have hidden', async (t) => {
  const { sim, failed, untilAll } = await restingCluster(t, 20, RARE_PUSH_PULLS)
  const [, deaf, leaver] = sim.nodes
  sim.blackout('3s', deaf)
  leaver.cluster.leave().catch(() => undefined)
  await sim.advance('3s')
  const tookMs = await untilAll(({ cluster }) => cluster.member(leaver.name)?.status === 'left')
  assert.ok(tookMs <= MAX_DELAY_MS, `${tookMs} ms`)
  assert.deepEqual([...failed], [])
})

test('repeats a change of tags in a large cluster for a member that compares no lists', async (t) => {
  const { sim, untilAll } = await restingCluster(t, 35, RARE_PUSH_PULLS)
  const [sender] = sim.nodes
  const [receiver] = await sim.start(1, { pushPullInterval: 0 })
  await sim.advance('3s')
  sim.blackout(1_500, receiver)
  sender.cluster.setTags({ version: '2' }).catch(() => undefined)
  const tookMs = await untilAll(({ cluster }) => cluster.member(sender.name)?.tags.version === '2')
  assert.ok(tookMs <= MAX_DELAY_MS, `${tookMs} ms`)
})

for (const nodes of [5, 30])
  test(`learns after a long sleep of a failure that ${nodes - 2} others have forgotten`, async (t) => {
    const { sim, failed, untilAll } = await restingCluster(t, nodes, { gossipToTheDeadTime: 3_000 })
    const [, sleeper, lost] = sim.nodes
    sleeper.pause()
    sim.partition([sleeper], [lost])
    lost.kill()
    await sim.advance('40s')
    sim.heal()
    sim.partition([lost])
    sleeper.resume()
    const tookMs = await untilAll((node) => !lists(node, lost))
    t.diagnostic(`${tookMs} ms`)
    assert.ok(tookMs <= MAX_DEPARTURE_DELAY_MS, `${tookMs} ms`)
    assert.deepEqual(failed, new Set([sleeper.name, lost.name]))
  })
