/** More joins at once than one member answers: all succeed, since each refused one tries again. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster, MemoryNetwork } from 'folkmoot'

test('accepts all members that join one seed simultaneously', async (t) => {
  const network = new MemoryNetwork()
  // Long intervals, so that a slow machine has enough time.
  const options = { profile: 'wan', threads: 'none', tcpTimeout: 120_000 } as const
  const members = await Promise.all(
    Array.from({ length: 150 }, (_, i) => {
      const transport = network.transport(`10.0.${i >> 7}.${1 + (i & 127)}`)
      return Cluster.create({ nodeName: `m${i}`, transport, ...options })
    }),
  )
  t.after(() => Promise.all(members.map((member) => member.shutdown())))
  const [first, ...others] = members
  const joins = await Promise.allSettled(others.map((member) => member.join(['10.0.0.1'])))
  const refused = joins.flatMap((join) => (join.status === 'rejected' ? [String(join.reason)] : []))
  assert.deepEqual(refused, [])
  const { gossip } = await first.stats()
  assert.ok(gossip['drop.stream-too-many-push-pulls'] > 0, 'there was no crowd')
})
