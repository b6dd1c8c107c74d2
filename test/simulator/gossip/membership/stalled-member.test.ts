/** In a small cluster, a member that is short of CPU time does not lag far behind the others. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { restingCluster } from './resting-cluster.ts'

for (const nodes of [4, 17])
  test(`reports a lost host within 5 s of the others, among ${nodes}`, async (t) => {
    const { sim, failed, untilAll } = await restingCluster(t, nodes)
    const [, slow, lost] = sim.nodes
    setInterval(() => {
      slow.pause()
      setTimeout(() => slow.resume(), 1_300)
    }, 1_550)
    await sim.advance('8s')
    sim.partition([lost])
    lost.kill()
    await untilAll((node) => node === slow || node.cluster.member(lost.name)?.status === 'failed')
    const lagMs = await untilAll(({ cluster }) => cluster.member(lost.name)?.status === 'failed')
    t.diagnostic(`${lagMs} ms`)
    assert.ok(lagMs <= 5_000, `${lagMs} ms`)
    assert.deepEqual([...failed], [lost.name])
  })
