/**
 * Processes that stand still for a while, as on an overloaded or suspended machine:
 * SIGSTOP and SIGCONT.
 */

import { wallClock } from '../../support/processes/child-process.ts'
import type { Scenario, StressPool } from '../pool.ts'
import type { PoolMember } from '../pool-members.ts'

const FROZEN = { from: 500, to: 5_000 }
const AWAKE = { from: 500, to: 5_000 }
/** Failures that were declared before may still spread after the last SIGCONT. */
const GRACE = 10_000
const BOUND = 20_000

/**
 * Freezes each of the victims at random. They alone may be declared failed. Gives the
 * number of times.
 */
export async function freezes(
  pool: StressPool,
  victims: readonly PoolMember[],
  until: number,
): Promise<number> {
  const expected = pool.record.expectFailure(victims.map(({ name }) => name))
  const counts = await Promise.all(victims.map((victim) => freezing(pool, victim, until)))
  expected.until = wallClock() + GRACE
  return counts.reduce((sum, count) => sum + count, 0)
}

async function freezing(pool: StressPool, { pid }: PoolMember, until: number): Promise<number> {
  let count = 0
  while (performance.now() < until) {
    await pool.pause(AWAKE.from, AWAKE.to, until)
    process.kill(pid, 'SIGSTOP')
    await pool.pause(FROZEN.from, FROZEN.to)
    process.kill(pid, 'SIGCONT')
    count += 1
  }
  return count
}

export const freeze: Scenario = {
  name: 'freeze',
  title: 'Three of sixteen frozen again and again',
  about:
    'Eight members of Folkmoot and eight Serf agents. Three of them, of both kinds, are stopped at random for up to five seconds. No member may declare any of the others failed.',
  machines: 16,
  needsFirewall: false,
  duration: 60_000,
  async play(pool) {
    await pool.start({ folkmoot: 8, serf: 8 })
    const { members } = pool
    const victims = [members[1], members[2], members[members.length - 1]]
    const until = pool.end()
    const others = members.filter((member) => !victims.includes(member))
    const [count] = await Promise.all([
      freezes(pool, victims, until),
      pool.sendEvents(5, until, () => others),
    ])
    await pool.recover(BOUND)
    pool.record.check('members were frozen', `${count} times`, count > 0 ? 'met' : 'not met')
  },
}
