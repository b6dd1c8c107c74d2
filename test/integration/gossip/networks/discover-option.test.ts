/**
 * The option `discover`: members in different namespaces find each other by multicast DNS, and an
 * agent with `-discover` too.
 */
import assert from 'node:assert/strict'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { describe, type TestContext, test } from 'node:test'
import { Cluster, InvalidOption } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import {
  NetworkNamespace,
  pair,
  VirtualNetwork,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'

test('finds members and agents of the same name without seeds', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const machines = [network.add(), network.add(), network.add()]
  for (const machine of machines) machine.configure('-4 route add 224.0.0.0/4 dev eth0')
  const member = (nodeName: string, discover: string, { namespace, ip } = machines[0]) =>
    MemberProcess.start(t, {
      nodeName,
      namespace,
      bind: `${ip}:0`,
      threads: nodeName === 'one' ? 'one' : 'none',
      discover,
    })
  const one = await member('one', 'clu')
  const stranger = await member('stranger', 'other')
  const two = await member('two', 'clu', machines[1])
  const agent = await SerfAgent.run(t, {
    program: 'folkmoot',
    name: 'agent',
    ...machines[2],
    flags: ['-discover=clu'],
  })
  await allAlive([one, two, agent])
  assert.deepEqual(await stranger.listed('alive'), ['stranger'])
})

test('keeps running without multicast, and logs the cause', async (t) => {
  t.mock.method(os, 'networkInterfaces', () => {
    throw new Error('A system error occurred: uv_interface_addresses returned Unknown system error 97')
  })
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  const lines: string[] = []
  const log = (message: string) => lines.push(message)
  await startMember(t, {
    nodeName: 'one',
    discover: { name: 'clu', interface: 'eth0' },
    logger: { debug: log, info: log, warn: log, error: log },
  })
  await eventually('a line', () => lines.some((line) => line.includes('AF_NETLINK')))
  assert.match(lines.join('\n'), /^seeds: discover\(\): multicast DNS does not work on eth0: .* AF_NETLINK/m)
})

test('refuses a name that DNS cannot carry', async () => {
  for (const discover of ['', 'x'.repeat(58), 7, { name: 'a', iface: 'eth0' }, null])
    await assert.rejects(Cluster.create(JSON.parse(JSON.stringify({ discover }))), InvalidOption)
})

describe('over IPv4', { skip: withoutNamespaces, concurrency: 2 }, () => {
  const options = { bind: '0.0.0.0:7946', threads: 'none', discover: 'clu' } as const

  /** The hosts `one` and `two`, and a function that gives each its address in a network without a gateway. */
  function twoHosts(t: TestContext) {
    const hosts = pair(t, { ipv6: false })
    return {
      hosts,
      addAddresses: () => hosts.map((host, i) => host.configure(`addr add 10.9.0.${i + 1}/24 dev eth0`)),
      start: () =>
        Promise.all(
          hosts.map(({ namespace }, i) =>
            MemberProcess.start(t, {
              ...options,
              nodeName: `web-${i}`,
              namespace,
              advertise: `10.9.0.${i + 1}:7946`,
              rejoin: { minInterval: 200, maxInterval: 1_000 },
            }),
          ),
        ),
    }
  }

  test('finds members on a network without a default route', async (t) => {
    const { addAddresses, start } = twoHosts(t)
    addAddresses()
    await allAlive(await start())
  })

  test('finds members when the default route leads to another network', async (t) => {
    const { hosts, addAddresses, start } = twoHosts(t)
    addAddresses()
    for (const host of hosts) {
      host.connect(new NetworkNamespace(t, { ipv6: false }), 'uplink')
      host.configure('addr add 10.8.0.2/24 dev uplink; route add default via 10.8.0.1')
    }
    await allAlive(await start())
  })

  test('finds members on a network that gets its addresses after the start', async (t) => {
    const { addAddresses, start } = twoHosts(t)
    const members = await start()
    addAddresses()
    await allAlive(members)
  })

  test('finds agents on a network without a default route', async (t) => {
    const hosts = pair(t, { ipv6: false })
    const agents: SerfAgent[] = []
    for (const [i, host] of hosts.entries()) host.configure(`addr add 10.9.0.${i + 1}/24 dev eth0`)
    for (const [i, { namespace }] of hosts.entries()) {
      const machine = { namespace, ip: `10.9.0.${i + 1}` }
      agents.push(
        await SerfAgent.run(t, {
          program: 'folkmoot',
          name: `agent-${i}`,
          ...machine,
          flags: ['-discover=clu'],
        }),
      )
    }
    await allAlive(agents)
  })
})
