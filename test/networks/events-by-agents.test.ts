/**
 * Two members that reach each other only by way of Serf agents, as across a firewall. They get each
 * other's user events once and in order.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../helpers/eventually.ts'
import {
  type NetworkNamespace,
  VirtualNetwork,
  withoutNamespaces,
} from '../helpers/networks/virtual-network.ts'
import { MemberHost } from '../helpers/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../helpers/processes/serf-agent.ts'

const EVENTS = 200

test('user events pass agents that stand between two members, once and in order', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [one, other, ...between] = Array.from({ length: 4 }, () => network.add())
  network.drop({ from: one, to: other }, { from: other, to: one })
  const agents = [await SerfAgent.run(t, { name: 'agent0', namespace: between[0].namespace })]
  const flags = [`-join=${between[0].ip}`]
  agents.push(await SerfAgent.run(t, { name: 'agent1', namespace: between[1].namespace, flags }))
  const startMember = async (nodeName: string, { namespace }: NetworkNamespace) => {
    const heard: string[] = []
    const host = await MemberHost.start(
      ({ events }) => heard.push(...events.flatMap(({ type, name }) => (type === 'user-event' ? name : []))),
      namespace,
    )
    t.after(() => host.kill())
    // If gossip misses the last events, a push/pull reveals them. One with the other member fails.
    await host.call('start', { nodeName, threads: 'none', suspicionMult: 100, pushPullInterval: 1_000 })
    await host.call('join', nodeName, [between[0].ip])
    return { nodeName, host, heard }
  }
  const members = await Promise.all([startMember('a', one), startMember('b', other)])
  const all = 'a b agent0 agent1'.split(' ').sort().join()
  for (const { nodeName, host } of members)
    await eventually(
      `${nodeName} knows all`,
      async () => {
        const listed = await host.call('members', nodeName)
        return (
          listed
            .filter(({ status }) => status === 'alive')
            .map(({ name }) => name)
            .sort()
            .join() === all
        )
      },
      { within: 60_000 },
    )
  await Promise.all(
    members.map(async ({ nodeName, host }) => {
      for (let i = 0; i < EVENTS; i++) await host.call('userEvent', nodeName, `${nodeName}-${i}`, '')
    }),
  )
  for (const { nodeName, heard } of members)
    for (const sender of ['a', 'b']) {
      const sent = Array.from({ length: EVENTS }, (_, i) => `${sender}-${i}`)
      const ofSender = () => heard.filter((name) => name.startsWith(`${sender}-`))
      await eventually(`all events of ${sender} at ${nodeName}`, () => ofSender().length >= EVENTS, {
        within: 60_000,
      })
      assert.deepEqual(ofSender(), sent)
    }
  for (const { output } of agents) assert.doesNotMatch(output, /EventMemberFailed/)
})
