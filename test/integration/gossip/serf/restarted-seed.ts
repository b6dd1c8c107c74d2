/** A seed that restarts without a snapshot, while a Serf agent still lists it. */
import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { lightMember, REPEATING } from '../../../support/processes/pool.ts'
import type { SerfAgent } from '../../../support/processes/serf-agent.ts'

/** Returns the second member named `web`. Only a state can tell it of the agent and of the event `mark`. */
export async function restartedSeed(
  t: TestContext,
  agent: SerfAgent,
  more: ClusterOptions = {},
): Promise<Cluster> {
  const options = { ...REPEATING, nodeName: 'web', bind: `${freshIp()}:7946` }
  const first = await lightMember(t, options)
  await agent.join([options.bind])
  await first.userEvent('mark', '')
  await eventually('the gossip of the event has ended', async () => {
    const { stdout } = await agent.command('serf', 'info')
    return !/event_time = 1$/m.test(stdout) && /event_queue = 0/.test(stdout)
  })
  await first.shutdown()
  return lightMember(t, { ...options, ...more })
}
