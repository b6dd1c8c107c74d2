/** `discover` asks through every interface, whatever the routes are. Each host is a network namespace. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { NetworkNamespace, pair, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess, type MemberProcessOptions } from '../../../support/processes/member-process.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'

/** The kernel can take a second to report a new link as running, and Node.js does not list it until then. */
async function linksRunning(hosts: readonly NetworkNamespace[]): Promise<void> {
  const linksOf = ({ namespace }: NetworkNamespace) =>
    execFileSync('ip', ['-n', namespace, '-brief', 'link', 'show', 'type', 'veth'], { encoding: 'utf8' })
      .trim()
      .split('\n')
  await eventually('all links are running', () => hosts.flatMap(linksOf).every((link) => / UP /.test(link)))
}

describe('over IPv4', { skip: withoutNamespaces, concurrency: 2 }, () => {
  const options = { bind: '0.0.0.0:7946', threads: 'none', discover: 'clu' } as const

  /** The hosts `one` and `two`, and a function that gives each its address in a network without a gateway. */
  function twoHosts(t: TestContext) {
    const hosts = pair(t, { ipv6: false })
    return {
      hosts,
      addAddresses: () => hosts.map((host, i) => host.configure(`addr add 10.9.0.${i + 1}/24 dev eth0`)),
      start: (changes?: Partial<MemberProcessOptions>) =>
        Promise.all(
          hosts.map(({ namespace }, i) =>
            MemberProcess.start(t, {
              ...options,
              nodeName: `web-${i}`,
              namespace,
              advertise: `10.9.0.${i + 1}:7946`,
              rejoin: { minInterval: 200, maxInterval: 1_000 },
              ...changes,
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

  test('finds members on the second of two networks without a default route', async (t) => {
    const { hosts, start } = twoHosts(t)
    hosts[0].connect(hosts[1], 'second')
    for (const [i, host] of hosts.entries())
      host.configure(`addr add 10.${7 + i}.0.1/24 dev eth0; addr add 10.9.0.${i + 1}/24 dev second`)
    await allAlive(await start())
  })

  test('logs that it has no network, and finds members once that gets its addresses', async (t) => {
    const { addAddresses, start } = twoHosts(t)
    const members = await start()
    await eventually('the failure is logged', () => /ENETUNREACH/.test(JSON.stringify(members[0].log)))
    addAddresses()
    await allAlive(members)
  })

  test('finds members of one host through a multicast route on loopback', async (t) => {
    const host = new NetworkNamespace(t, { ipv6: false })
    host.configure('link set lo multicast on; route add 224.0.0.0/4 dev lo')
    const start = (nodeName: string) =>
      MemberProcess.start(t, { ...options, bind: '127.0.0.1:0', nodeName, namespace: host.namespace })
    await allAlive([await start('one'), await start('two')])
  })

  test('asks only through the given interface', async (t) => {
    const { hosts, addAddresses } = twoHosts(t)
    addAddresses()
    const stranger = new NetworkNamespace(t, { ipv6: false })
    hosts[0].connect(stranger, 'second')
    hosts[0].configure('addr add 10.8.0.1/24 dev second; route add default via 10.8.0.2')
    stranger.configure('addr add 10.8.0.2/24 dev second')
    await linksRunning([...hosts, stranger])
    const start = ({ namespace }: NetworkNamespace, ip: string, changes?: Partial<MemberProcessOptions>) =>
      MemberProcess.start(t, { ...options, nodeName: ip, namespace, advertise: `${ip}:7946`, ...changes })
    // These two only answer, since their next query is due in an hour.
    const rejoin = { minInterval: 3_600_000, maxInterval: 3_600_000 }
    const [peer] = await Promise.all([
      start(hosts[1], '10.9.0.2', { rejoin }),
      start(stranger, '10.8.0.2', { rejoin }),
    ])
    const member = await start(hosts[0], '10.9.0.1', { discover: { name: 'clu', interface: 'eth0' } })
    await allAlive([member, peer])
    assert.deepEqual(await member.listed('alive'), ['10.9.0.1', '10.9.0.2'])
  })

  test('finds agents on a network without a default route', async (t) => {
    const hosts = pair(t, { ipv6: false })
    const agents: SerfAgent[] = []
    for (const [i, host] of hosts.entries()) host.configure(`addr add 10.9.0.${i + 1}/24 dev eth0`)
    await linksRunning(hosts)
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
    for (const { output } of agents) assert.doesNotMatch(output, /ENETUNREACH/)
  })
})
