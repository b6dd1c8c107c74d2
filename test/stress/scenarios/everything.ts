/**
 * All faults at once, in rounds of a minute. After each round the cluster recovers and its memory
 * is sampled. One cluster is plain, and a second one has keys. Members are forgotten after five
 * minutes, so that the tables stop growing. Memory is judged after half an hour; an hour is better.
 */

import { wallClock } from '../../support/processes/child-process.ts'
import type { Scenario } from '../pool.ts'
import type { PoolMember } from '../pool-members.ts'
import { comeAndGo, VISITOR_NAMES } from './churn.ts'
import { freezes } from './frozen-processes.ts'
import { newKey, oneKey, rotations } from './key-rotation.ts'
import { attacks, forgeries } from './malformed-packets.ts'
import { flaps, loss } from './network-faults.ts'
import { kills } from './restart.ts'
import { addFolkmootAgent, slowListeners } from './slow-listeners.ts'
import { eventsAndQueries, pushPulls } from './traffic.ts'

const ROUND = 60_000
/** Serf remembers them for a day, and memory would grow for as long. */
const FORGET_AFTER = 5 * 60_000
/**
 * A frozen member can miss a death. It learns of it with the next push/pull, after up to 30 s, and
 * suspects the dead member for up to 44 s among 70 members (`memberlist.newSuspicion`). Its own
 * probes are slower meanwhile.
 */
const BOUND = 120_000
const MAX_SUSPICION_MS = 44_000
/**
 * A restarted member may be cut off, and TCP then repeats its dials only after seconds. A Serf agent
 * also waits for a frozen peer, since it dials one at a time.
 */
const MAX_REJOIN_DELAY_MS = 5_000
/**
 * A frozen seed can give a newcomer an old incarnation of a restarted agent, to which the news of its
 * kill still applies. This time covers one freeze and the spread of that news.
 */
const MAX_BELATED_REPORT_MS = 15_000
/** Kills end 15 s before their round, and key rotations 5 s, so a shorter round would lack them. */
const MIN_ROUND_MS = 20_000

/**
 * The members that are killed and those that are frozen, one of each kind. The others are
 * left alone.
 */
function parts(members: readonly PoolMember[]): { killed: PoolMember[]; frozen: PoolMember[] } {
  const half = members.length / 2
  return {
    killed: [members[half - 1], members[members.length - 1]],
    frozen: [members[half - 2], members[members.length - 2]],
  }
}

function agentsOf(members: readonly PoolMember[]): string[] {
  return members.filter(({ kind }) => kind === 'serf').map(({ name }) => name)
}

export const everything: Scenario = {
  name: 'everything',
  title: 'All faults at once',
  about:
    'Nine members without keys and four with keys, of both kinds. In rounds of a minute: churn, traffic, loss, flapping links, freezes, kills, slow listeners, malformed and forged packets, and key rotations. Memory is sampled after each round, and judged from `--for 40m` on.',
  machines: 14,
  needsFirewall: true,
  duration: 150_000,
  async play(pool) {
    const sealed = pool.beside('k-')
    let key = newKey()
    await pool.start({ folkmoot: 4, serf: 4, snapshots: true, forgetAfter: FORGET_AFTER })
    const { killed, frozen } = parts(pool.members)
    const agent = await addFolkmootAgent(pool, 'folk-agent', { forgetAfter: FORGET_AFTER })
    await sealed.start({ folkmoot: 2, serf: 2, key, forgetAfter: FORGET_AFTER })
    const sampled = [...pool.members, ...sealed.members].filter((member) => !killed.includes(member))
    const unharmed = pool.members.filter((member) => ![...killed, ...frozen].includes(member))
    const excuseVisitors = (restarted: PoolMember): void => {
      pool.record.expectFailure(agentsOf([restarted]), VISITOR_NAMES).until =
        wallClock() + MAX_BELATED_REPORT_MS
    }
    const end = pool.end()
    while (performance.now() < end) {
      const until = performance.now() + Math.max(MIN_ROUND_MS, Math.min(ROUND, end - performance.now()))
      const half = (performance.now() + until) / 2
      // An agent that has rightly suspected another one can miss its refutation, which Serf does not repeat.
      const outdated = pool.record.expectFailure(agentsOf([...killed, ...frozen]), agentsOf(pool.members))
      const [last] = await Promise.all([
        rotations(sealed, key, until - 5_000),
        comeAndGo(pool, 20, until),
        eventsAndQueries(pool, 15, 2, until),
        eventsAndQueries(sealed, 5, 1, until),
        pushPulls(pool, { states: 10, joins: 1 }, until, unharmed),
        loss(pool, 15, half),
        flaps(pool, until, MAX_SUSPICION_MS),
        freezes(pool, frozen, until - 10_000),
        kills(pool, killed, until - 15_000, MAX_REJOIN_DELAY_MS, excuseVisitors),
        attacks(pool, 300, until, [pool.folkmoot[0], pool.folkmoot[1]]),
        forgeries(sealed, 300, until),
        slowListeners(pool, agent, 20, until),
      ])
      key = last
      outdated.until = wallClock() + MAX_SUSPICION_MS
      await pool.recover(BOUND)
      await sealed.recover(BOUND)
      await oneKey(sealed, key)
      await Promise.all([pool.emptyQueues(), sealed.emptyQueues()])
      await pool.sampleMemory(sampled)
    }
  },
}
