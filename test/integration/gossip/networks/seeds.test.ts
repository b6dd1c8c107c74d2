/**
 * Seeds on a private network: one list for all machines, seeds without ports, and a seed that left
 * while another cluster took its address.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'

const WAIT = { within: 60_000, every: 300 }

test('joins three machines with the same list of seeds', {
  skip: withoutNamespaces,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const machines = [network.add(), network.add(), network.add()]
  const seeds = machines.slice(0, 2).map(({ ip }) => ip)
  // The system picks the port of the third member, which is no seed.
  const binds = [`${machines[0].ip}:7946`, `${machines[1].ip}:7946`, `${machines[2].ip}:0`]
  const members = await Promise.all(
    machines.map(({ namespace }, i) =>
      MemberProcess.start(t, { nodeName: `host-${i}`, namespace, bind: binds[i], seeds, threads: 'none' }),
    ),
  )
  await allAlive(members)
})

test('does not join another cluster at the address of a seed that left', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [first, second] = [network.add(), network.add()]
  const startAgent = (name: string) => SerfAgent.run(t, { name, ...first })
  const seed = await startAgent('seed')
  const member = await MemberProcess.start(t, {
    nodeName: 'member',
    namespace: second.namespace,
    bind: `${second.ip}:7946`,
    threads: 'none',
    seeds: [first.ip],
    reconnectInterval: 1_000,
  })
  await seed.sees('member', 'alive', 60_000)
  await seed.leave()
  await eventually('it has left', async () => (await member.listed('alive')).length === 1, WAIT)
  const other = await startAgent('another-pool')
  const tries = async () => (await member.stats()).gossip['folkmoot.rejoin.tries'] ?? 0
  const before = await tries()
  await eventually('the member looks for its cluster', async () => (await tries()) >= before + 2, WAIT)
  assert.deepEqual(await member.listed('alive'), ['member'])
  assert.deepEqual(await other.listed('alive'), ['another-pool'])
  // An explicit join still works.
  await member.join([other.address])
})
