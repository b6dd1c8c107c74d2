/** Processes that are killed and started again with their snapshots and without seeds. */
import { performance } from 'node:perf_hooks'
import type { Scenario, StressPool } from '../pool.ts'
import type { PoolMember } from '../pool-members.ts'

const DOWN = { from: 100, to: 9_000 }
const BETWEEN = { from: 500, to: 3_000 }
/** Serf writes its snapshot to the disk every 500 ms. */
const FLUSHED = 1_000
/**
 * A snapshot brings a member back at once. Later it may be others that reconnect to it, which
 * they try every 30 s.
 */
const BACK_WITHIN = 3_000
const STARTS = 3
const GIVEN_UP = 15_000
/** Time until all members know that it is back. */
const GRACE = 5_000
const BOUND = 20_000

/**
 * Kills a member, starts it again after `down` milliseconds, and records whether its
 * snapshot brought it back.
 */
export async function killAndRestart(
  pool: StressPool,
  victim: PoolMember,
  down: number,
  { within = BACK_WITHIN, grace = GRACE } = {},
): Promise<void> {
  const expected = pool.record.expectFailure([victim.name])
  await pool.pause(FLUSHED, FLUSHED)
  await victim.kill()
  await pool.pause(down, down)
  await restartMember(pool, victim)
  const startedAt = performance.now()
  const others = pool.members.filter((member) => member !== victim).map(({ name }) => name)
  let backAfter: number | undefined
  while (backAfter === undefined && performance.now() - startedAt < GIVEN_UP) {
    const view = await victim.view()
    if (others.some((name) => view[name] === 'alive')) backAfter = performance.now() - startedAt
    else await pool.pause(50, 50)
  }
  pool.record.restarts.push({ who: victim.name, backAfter, within })
  expected.until = performance.timeOrigin + performance.now() + grace
}

/**
 * Starts it again. A failed start counts as an error, and is repeated so that the
 * scenario can go on.
 */
async function restartMember(pool: StressPool, victim: PoolMember): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await victim.restart()
    } catch (error) {
      pool.record.errors.push(`${victim.name} did not start: ${error}`)
      pool.log(`${victim.name} did not start: ${error}`)
      if (attempt === STARTS) throw error
      await victim.kill()
    }
  }
}

/** `delayMs` is the time for which other faults can keep a restarted member from its peers. */
export async function kills(
  pool: StressPool,
  victims: readonly PoolMember[],
  until: number,
  delayMs = 0,
  onRestarted?: (victim: PoolMember) => void,
): Promise<void> {
  while (performance.now() < until) {
    const down = DOWN.from + pool.random.next() * (DOWN.to - DOWN.from)
    const victim = pool.pick(victims)
    await killAndRestart(pool, victim, down, { within: BACK_WITHIN + delayMs })
    onRestarted?.(victim)
    await pool.pause(BETWEEN.from, BETWEEN.to)
  }
}

export const restart: Scenario = {
  name: 'restart',
  title: 'kill -9, and back from the snapshot',
  about:
    'Three members of Folkmoot and three Serf agents with snapshots. One after the other is killed and starts again without seeds after up to nine seconds. Its snapshot must bring it back into the cluster within three seconds.',
  machines: 6,
  needsFirewall: false,
  duration: 45_000,
  async play(pool) {
    await pool.start({ folkmoot: 3, serf: 3, snapshots: true })
    const until = pool.end()
    await Promise.all([kills(pool, pool.members, until), pool.sendEvents(10, until, () => pool.members)])
    await pool.recover(BOUND)
  },
}
