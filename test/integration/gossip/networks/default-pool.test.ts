/**
 * Serf agents and agents of this package with default settings on a private network. There an agent
 * writes its IPv4 address in 16 bytes, which it never does for a loopback address.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'

test('joins and replaces Serf agents without a name conflict', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [first, second, third] = [network.addRouted(), network.addRouted(), network.addRouted()]
  const one = await SerfAgent.run(t, { name: 'one', namespace: first.namespace })
  const two = await SerfAgent.run(t, {
    program: 'folkmoot',
    name: 'two',
    namespace: second.namespace,
    flags: [`-join=${first.ip}`],
  })
  const three = await SerfAgent.run(t, {
    name: 'three',
    namespace: third.namespace,
    flags: [`-join=${second.ip}`],
  })
  await allAlive([one, two, three])
  await one.setTag('role', 'web')
  await eventually('the newcomer hears of new tags', async () => {
    const members = await three.members()
    return members.some(({ name, tags }) => name === 'one' && tags.role === 'web')
  })
  await two.kill()
  const heir = await SerfAgent.run(t, {
    name: 'two',
    namespace: second.namespace,
    flags: [`-join=${first.ip}`],
  })
  await allAlive([one, three, heir])
  const agents = [one, three, heir]
  assert.deepEqual(
    agents.flatMap((agent) => agent.conflicts),
    [],
  )
  assert.deepEqual(
    agents.map((agent) => agent.isRunning),
    [true, true, true],
  )
})
