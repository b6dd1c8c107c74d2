/**
 * A member that gets another address in a cluster with Serf agents, at once or after a time without
 * any. No agent may log a name conflict.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { listsExactly } from '../../../support/processes/test-member.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

/** On an idle machine, all peers have the new address within this time. */
const MAX_PROPAGATION_MS = 15_000

// The outage is long enough for the member to be declared failed, but not to be forgotten.
const CASES = [{ what: 'after 12 s without any', without: 12_000, failures: 2 }]
if (IS_FULL_MATRIX)
  CASES.push(
    { what: 'at once', without: 0, failures: 1 },
    { what: 'after 100 s without any, when all have forgotten it', without: 100_000, failures: 1 },
  )

describe('another address', { concurrency: 2, skip: withoutNamespaces || withoutSerf }, () => {
  for (const { what, without, failures } of CASES) {
    test(`follows a member to another address ${what}`, async (t) => {
      const network = new VirtualNetwork(t, '10.9.0')
      const [first, ...others] = Array.from({ length: 5 }, () => network.add())
      const seed = await MemberProcess.start(t, {
        nodeName: 'seed',
        namespace: first.namespace,
        threads: 'none',
      })
      const agents = await Promise.all(
        others
          .slice(0, 3)
          .map(({ namespace }, i) =>
            SerfAgent.run(t, { name: `agent${i}`, namespace, flags: ['-join=10.9.0.1'] }),
          ),
      )
      const moving = await MemberProcess.start(t, { nodeName: 'moving', namespace: others[3].namespace })
      await moving.join(['10.9.0.1'])
      const rest = ['agent0 10.9.0.2 alive', 'agent1 10.9.0.3 alive', 'agent2 10.9.0.4 alive']
      const all = (ip: string) => [...rest, `moving ${ip} alive`, 'seed 10.9.0.1 alive']
      for (const member of [seed, moving, ...agents]) await listsExactly(member, ...all('10.9.0.5'))
      others[3].configure('addr flush dev eth0')
      await sleep(without)
      others[3].configure('addr add 10.9.0.77/24 dev eth0')
      const changedAt = performance.now()
      await Promise.all([seed, moving, ...agents].map((member) => listsExactly(member, ...all('10.9.0.77'))))
      const after = performance.now() - changedAt
      if (IS_FULL_MATRIX) assert.ok(after < MAX_PROPAGATION_MS, `${after} ms`)
      // A conflict would be logged at the next message about the member.
      await sleep(IS_FULL_MATRIX ? 10_000 : 3_000)
      for (const { output } of agents) {
        assert.doesNotMatch(output, /conflict/i)
        assert.ok([...output.matchAll(/EventMemberFailed: moving/g)].length <= failures, output)
      }
    })
  }
})
