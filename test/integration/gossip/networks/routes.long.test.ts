/**
 * The routes of a machine decide which of its addresses the others get: that for packets to the
 * seeds, and one that stays.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import {
  type NetworkNamespace,
  pair,
  VirtualNetwork,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { listsExactly } from '../../../support/processes/test-member.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

/**
 * A second network behind the default route, in which each machine has the same address. It
 * leads to no other member.
 */
function addOwnGateway(host: NetworkNamespace, network: string): void {
  host.configure('link add eth1 type veth peer name gateway; link set gateway up; link set eth1 up')
  host.configure(`addr add ${network}.3/24 dev eth1`)
  host.configure(`route add default via ${network}.1`)
}

describe('the routes of a machine', { concurrency: 2, skip: withoutNamespaces || withoutSerf }, () => {
  for (const [what, gateway] of [
    ['Docker Swarm, with docker_gwbridge', '172.18.0'],
    ...(IS_FULL_MATRIX ? [['virtual machines behind NAT', '10.0.2']] : []),
  ])
    test(`lead to the seeds, and not to the internet: ${what}`, async (t) => {
      const network = new VirtualNetwork(t, '10.0.3')
      const hosts = [network.add(), network.add(), network.add(), network.add()]
      for (const host of hosts) addOwnGateway(host, gateway)
      const start = (nodeName: string, { namespace }: NetworkNamespace, options: ClusterOptions = {}) =>
        MemberProcess.start(t, { namespace, threads: 'none', ...options, nodeName })
      const seeds = [hosts[0].ip, hosts[1].ip]
      // The third learns its seed later. The agent has to be told its interface, since it
      // does not ask for routes.
      const [a, b, c, real] = await Promise.all([
        start('a', hosts[0], { seeds }),
        start('b', hosts[1], { seeds }),
        start('c', hosts[2]),
        SerfAgent.run(t, { name: 'real', namespace: hosts[3].namespace, flags: ['-iface=eth0'] }),
      ])
      await c.join(seeds)
      await real.join(seeds)
      const lines = [a, b, c, real].map(({ name }, i) => `${name} ${hosts[i].ip} alive`)
      for (const member of [a, b, c, real]) await listsExactly(member, ...lines)
      for (const member of [a, b, c]) assert.deepEqual(await member.failures(), [])
    })

  test('determine the address of a member without seeds when the first peer connects', async (t) => {
    const [one, two] = pair(t)
    one.configure('addr add 10.0.3.1/24 dev eth0')
    two.configure('addr add 10.0.3.2/24 dev eth0')
    for (const host of [one, two]) addOwnGateway(host, '172.18.0')
    const first = await MemberProcess.start(t, { nodeName: 'a', namespace: one.namespace, threads: 'none' })
    const flags = ['-iface=eth0', '-join=10.0.3.1']
    const real = await SerfAgent.run(t, { name: 'b', namespace: two.namespace, flags })
    for (const member of [first, real]) await listsExactly(member, 'a 10.0.3.1 alive', 'b 10.0.3.2 alive')
  })

  test('may lead to a seed that moves from this machine to another', async (t) => {
    const [one, two] = pair(t)
    const seeds = ['10.0.0.100']
    one.configure('addr add 10.0.0.1/24 dev eth0; addr add 10.0.0.100/32 dev eth0')
    two.configure('addr add 10.0.0.2/24 dev eth0')
    const [first, fixed] = await Promise.all(
      [{}, { advertise: '10.0.0.1', bind: '0.0.0.0:7947' }].map((options, i) =>
        MemberProcess.start(t, {
          nodeName: `a${i}`,
          namespace: one.namespace,
          threads: 'none',
          seeds,
          ...options,
        }),
      ),
    )
    await listsExactly(first, 'a0 10.0.0.1 alive')
    one.configure('addr del 10.0.0.100/32 dev eth0')
    two.configure('addr add 10.0.0.100/32 dev eth0')
    const real = await SerfAgent.run(t, { name: 'b', namespace: two.namespace })
    for (const member of [first, real]) await listsExactly(member, 'a0 10.0.0.1 alive', 'b 10.0.0.2 alive')
    assert.deepEqual(await fixed.listed('alive'), ['a1'], 'its seed has another port')
  })

  test('prefer temporary IPv6 addresses, and members advertise the lasting ones', async (t) => {
    const hosts = pair(t)
    const [one, two] = await Promise.all(
      hosts.map((host, i) => {
        for (const [key, value] of Object.entries({ use_tempaddr: 2, accept_dad: 0, dad_transmits: 0 }))
          host.setIpv6(`eth0/${key}`, value)
        host.configure(`addr add fd00:77::${i + 1}/64 dev eth0 mngtmpaddr valid_lft 9000 preferred_lft 8000`)
        host.configure('route add default via fd00:77::fe')
        const seeds = i === 0 ? [] : ['[fd00:77::1]:7946']
        const options = { nodeName: `m${i}`, bind: '[::]:7946', threads: 'none' as const, seeds }
        return MemberProcess.start(t, { namespace: host.namespace, ...options })
      }),
    )
    for (const member of [one, two]) await listsExactly(member, 'm0 fd00:77::1 alive', 'm1 fd00:77::2 alive')
  })
})
