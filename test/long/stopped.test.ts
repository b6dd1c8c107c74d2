/**
 * A member in a cluster with Serf agents is stopped for thirty seconds. It must suspect no member,
 * and be alive everywhere within two push/pulls.
 */

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { longTest } from '../helpers/long-test.ts'
import { freshIp } from '../helpers/networks/addresses.ts'
import { MemberProcess } from '../helpers/processes/member-process.ts'
import { twoAgents } from '../helpers/processes/pool.ts'

const STOPPED_FOR = 30_000
/** Two push/pull intervals of the profile `local`. */
const WITHIN = 30_000

longTest('is alive everywhere again after it was stopped for 30 s', async (_seed, t) => {
  const agents = await twoAgents(t, 'local')
  const host = await MemberProcess.start(t, {
    nodeName: 'stopped',
    bind: `${freshIp()}:0`,
    profile: 'local',
  })
  await host.join([agents[0].address])
  for (const agent of agents) await agent.sees('stopped', 'alive')
  host.signal('SIGSTOP')
  await sleep(STOPPED_FOR)
  host.signal('SIGCONT')
  const wokenAt = performance.now()
  for (const agent of agents) await agent.sees('stopped', 'alive', WITHIN)
  const aliveAfter = Math.round(performance.now() - wokenAt)
  await sleep(3_000)
  const suspicions = agents.flatMap(({ output }) =>
    output
      .split('\n')
      .filter((line) => /Suspect|Marking|EventMemberFailed/.test(line) && !line.includes('stopped')),
  )
  assert.deepEqual(suspicions, [])
  assert.deepEqual(await host.failures(), [])
  return { stoppedFor: STOPPED_FOR, aliveAfter, suspicions: suspicions.length }
})
