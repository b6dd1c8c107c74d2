/** A few seconds of most scenarios together, for CI. It needs no root. */

import type { Scenario } from '../pool.ts'
import { FolkmootMember } from '../pool-members.ts'
import { comeAndGo } from './churn.ts'
import { attacks } from './malformed-packets.ts'
import { killAndRestart } from './restart.ts'
import { eventsAndQueries, pushPulls } from './traffic.ts'

/** CI runs this beside other tests, so both times only end a run that has failed. */
const BOUND = 90_000
const RESTART_MS = 15_000

export const mix: Scenario = {
  name: 'mix',
  title: 'A few seconds of several faults, as CI plays them',
  about:
    'Four members of Folkmoot, three of them in one thread, and a Serf agent: churn, events, queries, push/pulls and malformed packets. One member is killed and comes back from its snapshot.',
  machines: 3,
  needsFirewall: false,
  duration: 4_000,
  async play(pool) {
    const host = await pool.host()
    // These share an event loop with each other, which a busy machine can stall for seconds.
    const tolerant = { suspicionMult: 100, pushPullInterval: 2_000 }
    const options = { bind: `${host.machine.ip}:0`, threads: 'none', ...tolerant } as const
    const inside: FolkmootMember[] = []
    for (const name of ['inside-1', 'inside-2', 'inside-3'])
      inside.push(await FolkmootMember.in(host, name, pool.record, options))
    pool.add(...inside)
    await pool.start({ folkmoot: 1, serf: 1, snapshots: true })
    const victim = pool.members[3]
    const until = pool.end()
    await Promise.all([
      comeAndGo(pool, 10, until, { allLeave: true }),
      eventsAndQueries(pool, 20, 2, until),
      pushPulls(pool, { states: 5, joins: 1 }, until, pool.members.slice(0, 3)),
      attacks(pool, 100, until, inside),
      killAndRestart(pool, victim, 500, { within: RESTART_MS, grace: RESTART_MS }),
    ])
    await pool.recover(BOUND)
  },
}
