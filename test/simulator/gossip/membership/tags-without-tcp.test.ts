/** A member of a large cluster that cannot exchange states still gets the tags that it has missed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { restingCluster } from './resting-cluster.ts'

test('gets missed changes of tags although its TCP is blocked', async (t) => {
  const { sim, failed, untilAll } = await restingCluster(t, 36)
  const [blocked, ...others] = sim.nodes
  sim.reject({ from: blocked })
  sim.reject({ to: blocked })
  for (const count of [1, 3, 20, 1]) {
    await sim.advance('4s')
    const [senders, version] = [others.slice(0, count), `${sim.now}`]
    sim.blackout(1_500, blocked)
    for (const { cluster } of senders) cluster.setTags({ version }).catch(() => undefined)
    const ms = await untilAll(({ cluster }) =>
      senders.every(({ name }) => cluster.member(name)?.tags.version === version),
    )
    t.diagnostic(`${count} changes: ${ms} ms`)
    assert.ok(ms <= 4_000, `${count} changes took ${ms} ms`)
  }
  assert.deepEqual([...failed], [])
})
