/**
 * A running member that gets another address. Its peers follow, and Serf agents among them
 * log no name conflict.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { NetworkNamespace, pair, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { listsExactly } from '../../../support/processes/test-member.ts'

describe('an address that changes', { concurrency: 2, skip: withoutNamespaces || withoutSerf }, () => {
  test('shows Serf agents one failure and one join when DHCP changes its address', async (t) => {
    const [office, desk] = pair(t)
    office.configure('addr add 10.9.0.2/24 dev eth0')
    desk.configure('addr add 10.9.0.3/24 dev eth0')
    const agent = await SerfAgent.run(t, { name: 'office', namespace: office.namespace })
    const laptop = await MemberProcess.start(t, { nodeName: 'laptop', namespace: desk.namespace })
    await laptop.join(['10.9.0.2'])
    await listsExactly(agent, 'laptop 10.9.0.3 alive', 'office 10.9.0.2 alive')
    desk.configure('addr flush dev eth0; addr add 10.9.0.77/24 dev eth0')
    await listsExactly(agent, 'laptop 10.9.0.77 alive', 'office 10.9.0.2 alive')
    await listsExactly(laptop, 'laptop 10.9.0.77 alive', 'office 10.9.0.2 alive')
    await agent.prints('Join: laptop 10.9.0.77\n')
    const events = [...agent.output.matchAll(/EventMember\w+: laptop \S+/g)].map(([event]) => event)
    assert.deepEqual(events, [
      'EventMemberJoin: laptop 10.9.0.3',
      'EventMemberFailed: laptop 10.9.0.3',
      'EventMemberJoin: laptop 10.9.0.77',
    ])
    assert.doesNotMatch(agent.output, /conflict/i)
  })

  test('follows the address of the interface that an agent is bound to', async (t) => {
    const [office, desk] = pair(t)
    office.configure('addr add 10.9.0.2/24 dev eth0')
    desk.configure('addr add 10.9.0.3/24 dev eth0')
    const first = await MemberProcess.start(t, {
      nodeName: 'office',
      namespace: office.namespace,
      threads: 'none',
    })
    const flags = ['-iface=eth0', '-join=10.9.0.2']
    const laptop = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'laptop',
      namespace: desk.namespace,
      flags,
    })
    await listsExactly(first, 'laptop 10.9.0.3 alive', 'office 10.9.0.2 alive')
    desk.configure('addr flush dev eth0; addr add 10.9.0.77/24 dev eth0')
    await listsExactly(first, 'laptop 10.9.0.77 alive', 'office 10.9.0.2 alive')
    await listsExactly(laptop, 'laptop 10.9.0.77 alive', 'office 10.9.0.2 alive')
    const events = () => first.events.map(({ type, name, address }) => `${type} ${name} ${address}`)
    await eventually('the listener gets the join', () => events().includes('member-join laptop 10.9.0.77'))
    assert.deepEqual(events().slice(1), [
      'member-join laptop 10.9.0.3',
      'member-leave laptop 10.9.0.3',
      'member-join laptop 10.9.0.77',
    ])
  })

  test('notices a new address between two probes, and before its next list of interfaces', async (t) => {
    const [office, desk] = pair(t)
    office.configure('addr add 10.9.0.2/24 dev eth0')
    desk.configure('addr add 10.9.0.3/24 dev eth0')
    const options = { threads: 'none', probeInterval: 600_000, pushPullInterval: 600_000 } as const
    const first = await MemberProcess.start(t, {
      nodeName: 'office',
      namespace: office.namespace,
      ...options,
    })
    const laptop = await MemberProcess.start(t, { nodeName: 'laptop', namespace: desk.namespace, ...options })
    await laptop.join(['10.9.0.2'])
    await listsExactly(first, 'laptop 10.9.0.3 alive', 'office 10.9.0.2 alive')
    desk.configure('addr flush dev eth0; addr add 10.9.0.77/24 dev eth0')
    const hasMoved = () => first.events.some(({ address }) => address === '10.9.0.77')
    await eventually('the peer lists the new address', hasMoved, { within: 30_000 })
  })

  test('takes the first address that appears after the start', async (t) => {
    const [one, two] = [new NetworkNamespace(t), new NetworkNamespace(t)]
    const early = await MemberProcess.start(t, {
      nodeName: 'early',
      namespace: one.namespace,
      threads: 'none',
    })
    await listsExactly(early, 'early 127.0.0.1 alive')
    const warnings = early.log.filter(({ level, text }) => level === 'warn' && text.includes('127.0.0.1'))
    assert.equal(warnings.length, 1)
    one.connect(two)
    one.configure('addr add 172.30.7.2/24 dev eth0')
    two.configure('addr add 172.30.7.3/24 dev eth0')
    await listsExactly(early, 'early 172.30.7.2 alive')
    const late = await MemberProcess.start(t, { nodeName: 'late', namespace: two.namespace, threads: 'none' })
    await late.join(['172.30.7.2'])
    for (const member of [early, late])
      await listsExactly(member, 'early 172.30.7.2 alive', 'late 172.30.7.3 alive')
  })
})
