/**
 * The option `discover`: members in different namespaces find each other by multicast DNS, and an
 * agent with `-discover` too.
 */
import assert from 'node:assert/strict'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { test } from 'node:test'
// The bundle would not follow the mock of node:os, so this file imports the source.
import { Cluster, InvalidOption } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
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
