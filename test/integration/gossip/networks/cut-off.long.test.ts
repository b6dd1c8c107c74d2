/** A member is cut off from real Serf agents, which believe every dead message that reaches them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive, joinAll } from '../../../support/processes/test-member.ts'

const AGENTS = 8
const skip = withoutNamespaces || withoutSerf

test('fails all agents by a roll call, and returns without harming one', { skip }, async (t) => {
  const network = new VirtualNetwork(t)
  const machine = network.add()
  const options = { threads: 'none', rejoin: { keepSeeds: false } } as const
  const [lone, ...agents] = await Promise.all([
    MemberProcess.start(t, {
      nodeName: 'lone',
      namespace: machine.namespace,
      bind: `${machine.ip}:7946`,
      ...options,
    }),
    ...Array.from({ length: AGENTS }, (_, i) => {
      const { ip, namespace } = network.add()
      return SerfAgent.run(t, { name: `agent-${i}`, ip, namespace, flags: ['-profile=lan'] })
    }),
  ])
  await joinAll([lone, ...agents])

  network.drop({ from: machine }, { to: machine })
  const cutAt = performance.now()
  // Probes alone would need 85 s.
  const isAlone = async () => (await lone.listed('failed')).length === AGENTS
  await eventually('the member is alone', isAlone, { within: 60_000, every: 250 })
  network.drop()
  const healedAt = performance.now()
  await eventually('the agents are back', async () => (await lone.listed('failed')).length === 0)
  t.diagnostic(
    `alone after ${Math.round(healedAt - cutAt)} ms, back after ${Math.round(performance.now() - healedAt)} ms`,
  )
  await allAlive([lone, ...agents])
  for (const agent of agents)
    assert.deepEqual(
      (await agent.failures()).filter((name) => name !== lone.name),
      [],
      agent.output,
    )
})
