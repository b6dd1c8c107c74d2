/** Above 33 members, the watchers of a new member do not check it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { restingCluster } from './resting-cluster.ts'

const MEMBERS = 48
const REPLACED = 4
/** What the members start in 20 s in any case. */
const PERIODIC_PUSH_PULLS = 16

test('replaces one of 48 members with at most 25 connections', async (t) => {
  const { sim, failed, total } = await restingCluster(t, MEMBERS)
  await sim.advance('20s')
  const leaving = sim.nodes.slice(-REPLACED)
  const staying = () => sim.nodes.filter((node) => !leaving.includes(node))
  const before = await total('memberlist.tcp.accept', staying())
  for (const { cluster } of leaving) {
    await sim.start(1)
    void cluster.leave().then(() => cluster.shutdown())
  }
  await sim.advance('20s')
  const each = ((await total('memberlist.tcp.accept', staying())) - before - PERIODIC_PUSH_PULLS) / REPLACED
  t.diagnostic(`${each} connections`)
  assert.ok(sim.isOneView)
  assert.deepEqual([...failed], [])
  assert.ok(each <= 25, `${each} connections`)
})

test('reports the crash of a newcomer among 40 within a second, although its port is untested', async (t) => {
  const { sim, untilAll } = await restingCluster(t, 40)
  const [newcomer] = await sim.start(1)
  await sim.advance('3s')
  newcomer.kill()
  const tookMs = await untilAll(({ cluster }) => cluster.member(newcomer.name)?.status === 'failed')
  assert.ok(tookMs <= 1_000, `${tookMs} ms`)
})
