/** `integration/links/during-start.test.ts` in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

test('answers a request that arrives during create()', async (t) => {
  const program = (cluster: Cluster) => cluster.subscribe('echo', (message) => message.text())
  const sim = await simulate({ nodes: 2, program })
  t.after(() => sim.end())
  const [caller, server] = sim.nodes
  await sim.settled(server.cluster.shutdown({ restart: true }))
  server.kill()
  const created = server.boot()
  server.block()
  const response = caller.cluster.request(server.name, 'echo', 'early')
  await sim.advance(500)
  server.unblock()
  await sim.settled(created)
  assert.equal((await sim.settled(response)).text(), 'early')
})
