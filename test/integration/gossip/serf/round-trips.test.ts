/** Network coordinates between a member and Serf agents. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { joinAgents, lightMember, twoAgents } from '../../../support/processes/pool.ts'
import { withoutSerf } from '../../../support/processes/serf-agent.ts'

test('estimates round-trip times as Serf agents do', { skip: withoutSerf }, async (t) => {
  const agents = await twoAgents(t)
  const member = await lightMember(t, { nodeName: 'placed' })
  await joinAgents(member, agents)
  const ours = await eventually('an estimate for an agent', () => member.rtt('agent-one'))
  assert.ok(ours > 0 && ours < 1_000, `${ours} ms`)
  await eventually('an estimate between both agents', () => member.rtt('agent-one', 'agent-two'))
  const theirs = await eventually(
    'the agent has an estimate',
    async () => /rtt: ([\d.]+) ms/.exec((await agents[0].command('serf', 'rtt', 'placed')).stdout)?.[1],
    { every: 500 },
  )
  assert.ok(Number(theirs) > 0, `${theirs} ms`)
  const near = await member.nearest({ count: 2 })
  assert.deepEqual(near.map(({ member: { name } }) => name).sort(), ['agent-one', 'agent-two'])
  assert.ok((await member.ping('agent-two')).rtt > 0)
  await eventually('UDP works to both agents', async () => {
    const paths = await member.paths()
    return paths.map(({ status }) => status).join() === 'UDP works,UDP works'
  })
})
