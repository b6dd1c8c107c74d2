/**
 * Two members that reach each other only by way of Serf agents, as across a firewall. They get each
 * other's user events once and in order.
 */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import {
  type NetworkNamespace,
  VirtualNetwork,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { MemberHost } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'

const EVENTS = 200
const skip = withoutNamespaces || withoutSerf

async function startApart(t: TestContext, options: ClusterOptions = {}) {
  const network = new VirtualNetwork(t)
  const [one, other, ...between] = Array.from({ length: 4 }, () => network.add())
  const firewall = [
    { from: one, to: other },
    { from: other, to: one },
  ]
  network.drop(...firewall)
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
    await host.call('start', { ...options, nodeName, threads: 'none', suspicionMult: 100 })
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
  return { network, firewall, members, agents }
}

test('user events pass agents that stand between two members, once and in order', { skip }, async (t) => {
  const { members, agents } = await startApart(t)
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

test('the last event arrives without a push/pull after gossip has missed it', { skip }, async (t) => {
  const { network, firewall, members, agents } = await startApart(t, { pushPullInterval: 0 })
  const [a, b] = members
  network.drop(...firewall, { from: firewall[0].from })
  await a.host.call('userEvent', 'a', 'last', '')
  await eventually('gossip has sent the event for the last time', async () => {
    const { event_time, event_queue } = (await a.host.call('stats', 'a')).gossip
    return event_time === 2 && event_queue === 0
  })
  // The detector keeps a copy for the pings of the next second.
  const probes = async () => (await a.host.call('stats', 'a')).detector['probe.started'] ?? 0
  const before = await probes()
  await eventually('two further probes', async () => (await probes()) > before + 1)
  network.drop(...firewall)
  await eventually('b has the event', () => b.heard.includes('last'))
  // Otherwise it was a copy from the state of an agent.
  assert.equal((await b.host.call('stats', 'b')).gossip['events.missed'], 1)
  for (const { output } of agents) assert.doesNotMatch(output, /unknown type/)
})
