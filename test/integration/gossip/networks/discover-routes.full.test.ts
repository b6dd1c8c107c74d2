/** `discover` asks through every interface, whatever the routes are. Each host is a network namespace. */
import { describe, type TestContext, test } from 'node:test'
import { NetworkNamespace, pair, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'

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
