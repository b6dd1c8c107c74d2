/** The addresses of `-retry-join` are seeds, like those of the option `seeds`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SerfAgent } from '../../support/processes/serf-agent.ts'

test('finds a seed that has left and starts again', async (t) => {
  const seed = await SerfAgent.run(t, { program: 'folkmoot', name: 'seed' })
  const flags = [`-retry-join=${seed.address}`]
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'agent', flags })
  await agent.prints('Join completed')
  seed.child.kill('SIGINT')
  assert.equal(await seed.ended(), 0)
  await agent.prints('EventMemberLeave: seed')

  const restarted = await SerfAgent.run(t, { program: 'folkmoot', name: 'seed', ip: seed.ip })
  await restarted.prints('EventMemberJoin: agent')
})
