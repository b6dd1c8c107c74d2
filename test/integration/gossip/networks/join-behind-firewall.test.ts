/**
 * A join behind a firewall that lets packets pass in one direction only. TCP works, so Serf reports
 * success; `join()` here reports the firewall.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Machine, VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'

test('rejects a join as unconfirmed when no packet comes back', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [first, second, third] = [network.add(), network.add(), network.add()]
  network.drop({ to: second, protocol: 'udp' })
  const agent = await SerfAgent.run(t, { name: 'agent', ...first })
  const start = (nodeName: string, { ip, namespace }: Machine) =>
    MemberProcess.start(t, { nodeName, namespace, bind: `${ip}:7946`, threads: 'none' })
  const behind = await start('behind-a-firewall', second)
  const free = await start('in-the-open', third)
  await assert.rejects(behind.join([agent.address]), { code: 'ERR_JOIN_UNCONFIRMED', reason: 'firewall' })
  await free.join([agent.address])
})
