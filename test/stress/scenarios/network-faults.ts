/** Faults that need a firewall: loss, flapping links and partitions. */

import { wallClock } from '../../support/processes/child-process.ts'
import { between } from '../network.ts'
import type { Scenario, StressPool } from '../pool.ts'
import type { PoolMember } from '../pool-members.ts'
import { killAndRestart } from './restart.ts'

const FLAP = { from: 300, to: 3_000 }
/**
 * One time in this many all links of a member break, for half as long: a shorter time than
 * any suspicion lasts.
 */
const ALL_LINKS = 4
/**
 * Links that are cut at the same time. With so few, every probe finds a member for its
 * indirect ping.
 */
const LINKS = 3
/** A suspicion without confirmations lasts this long among up to ten members (`memberlist.newSuspicion`). */
const MAX_SUSPICION_MS = 24_000
/** In a shorter partition, members may not get to declare each other failed. */
const MIN_PARTITION_MS = 15_000
/** After this time, each side has declared the other failed, and the gossip about it has ended. */
const SETTLED_PARTITION_MS = 40_000
const HALVES = 40_000
/**
 * Sixteen Serf agents alone took 20.3 s until all were declared failed, and 26.4 s until
 * all were back.
 */
const FAILED_WITHIN = 22_000
const HEALED_WITHIN = 29_000
/**
 * After an uneven partition few members try to reach the others. This is two rounds of
 * `Serf.reconnect`.
 */
const UNEVEN_HEALED_WITHIN = 62_000

const nameOf = ({ name }: PoolMember) => name

/** Drops this percentage of all datagrams between members. */
export async function loss(pool: StressPool, share: number, until: number): Promise<void> {
  pool.machines.drop('loss', [{ protocol: 'udp', share }])
  await pool.pause(Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER, until)
  pool.machines.drop('loss', [])
}

/**
 * Breaks links between two members at random, and now and then all links of one. No member may fail
 * because of it, except as in `allowMissedRefutation()`. Gives the number of breaks.
 */
export async function flaps(pool: StressPool, until: number, maxSuspicionMs: number): Promise<number> {
  const flapping = async (link: number) => {
    let count = 0
    for (; performance.now() < until; count++) {
      const [one, ...others] = pool.pickSome(pool.members, pool.members.length)
      const isWhole = pool.random.below(ALL_LINKS) === 0
      const cut = (isWhole ? others : others.slice(0, 1)).map(({ machine }) => machine)
      pool.machines.drop(`flap ${link}`, between([one.machine], cut))
      await pool.pause(FLAP.from, isWhole ? FLAP.to / 2 : FLAP.to)
      pool.machines.drop(`flap ${link}`, [])
      if (isWhole && one.kind === 'serf') allowMissedRefutation(pool, one, maxSuspicionMs)
      await pool.pause(FLAP.from, FLAP.to / 2, until)
    }
    return count
  }
  const counts = await Promise.all(Array.from({ length: LINKS }, (_, link) => flapping(link)))
  return counts.reduce((sum, count) => sum + count, 0)
}

/**
 * A Serf agent that was cut off from all members may have missed a refutation. Another agent does
 * not repeat its refutation, so without a push/pull the suspicion times out unconfirmed. The dead
 * message is outdated: any member that follows it still counts as wrong.
 */
function allowMissedRefutation(pool: StressPool, agent: PoolMember, maxSuspicionMs: number): void {
  const agents = pool.members.filter(({ kind }) => kind === 'serf')
  const expected = pool.record.expectFailure(agents.map(nameOf), [agent.name])
  expected.until = wallClock() + maxSuspicionMs
  expected.mustBeUnconfirmed = true
}

/**
 * Cuts the cluster in two for this time. Members may declare those of the other side failed,
 * and none of their own. If the partition ends earlier than the gossip about it, dead messages cross
 * to the other side. Serf agents believe them, as they do without Folkmoot. Folkmoot's members must not.
 */
export async function split(
  pool: StressPool,
  here: readonly PoolMember[],
  length: number,
): Promise<{ cutAt: number; healed(): void }> {
  const there = pool.members.filter((member) => !here.includes(member))
  const expectedFailures = [
    pool.record.expectFailure(here.map(nameOf), there.map(nameOf)),
    pool.record.expectFailure(there.map(nameOf), here.map(nameOf)),
  ]
  const cutAt = wallClock()
  pool.machines.drop(
    'partition',
    between(
      here.map(({ machine }) => machine),
      there.map(({ machine }) => machine),
    ),
  )
  await pool.pause(length, length)
  if (length < SETTLED_PARTITION_MS) {
    const agents = pool.members.filter(({ kind }) => kind === 'serf')
    expectedFailures.push(pool.record.expectFailure(pool.members.map(nameOf), agents.map(nameOf)))
  }
  pool.machines.drop('partition', [])
  return {
    cutAt,
    healed: () => {
      for (const expected of expectedFailures) expected.until = wallClock()
    },
  }
}

/**
 * Milliseconds from the cut until all had declared the whole other side failed. Undefined
 * if some never did.
 */
function allFailedAfter(pool: StressPool, here: readonly PoolMember[], cutAt: number): number | undefined {
  const said = new Map<string, number>()
  for (const { who, by, at } of pool.record.failures) {
    const pair = `${who} by ${by}`
    if (at >= cutAt && !said.has(pair)) said.set(pair, at - cutAt)
  }
  const there = pool.members.filter((member) => !here.includes(member))
  const times = here.flatMap((one) =>
    there.flatMap((other) => [
      said.get(`${one.name} by ${other.name}`),
      said.get(`${other.name} by ${one.name}`),
    ]),
  )
  return times.reduce(
    (last, time) => (last === undefined || time === undefined ? undefined : Math.max(last, time)),
    0,
  )
}

/** This number of members, half of them Serf agents. */
function mixed(pool: StressPool, size: number): PoolMember[] {
  const { members } = pool
  return Array.from({ length: size }, (_, i) => members[i % 2 === 0 ? i / 2 : members.length - (i + 1) / 2])
}

export const lossy: Scenario = {
  name: 'loss',
  title: '30% of all datagrams lost',
  about:
    'Eight members of Folkmoot and eight Serf agents lose three of ten datagrams. One is killed, is declared failed by all others, and comes back from its snapshot.',
  machines: 16,
  needsFirewall: true,
  duration: 60_000,
  async play(pool) {
    await pool.start({ folkmoot: 8, serf: 8, snapshots: true })
    const until = pool.end()
    const victim = pool.pick(pool.members)
    const others = pool.members.filter((member) => member !== victim)
    const death = async () => {
      await pool.pause(pool.duration / 6, pool.duration / 6)
      await killAndRestart(pool, victim, Math.max(20_000, pool.duration / 2))
    }
    await Promise.all([loss(pool, 30, until), death(), pool.sendEvents(4, until, () => others)])
    // A recovery forgets the expected failures, so they are counted before it.
    const noticed = new Set(pool.record.failures.filter(({ who }) => who === victim.name).map(({ by }) => by))
    pool.record.check(
      'all others declare the killed member failed',
      `by ${noticed.size} of ${others.length}`,
      others.every(({ name }) => noticed.has(name)) ? 'met' : 'not met',
    )
    await pool.recover(20_000)
  },
}

export const flap: Scenario = {
  name: 'flap',
  title: 'Links that flap',
  about: `Four members of Folkmoot and four Serf agents. ${LINKS} links at a time are cut for up to three seconds, and sometimes all links of a member. No member may be declared failed, except by a Serf agent that has missed the refutation of another agent.`,
  machines: 8,
  needsFirewall: true,
  duration: 45_000,
  async play(pool) {
    await pool.start({ folkmoot: 4, serf: 4 })
    const until = pool.end()
    const [count] = await Promise.all([
      flaps(pool, until, MAX_SUSPICION_MS),
      pool.sendEvents(5, until, () => pool.members),
    ])
    await pool.recover(20_000)
    const suspicions = [...pool.record.suspicions.values()].reduce((sum, some) => sum + some, 0)
    pool.record.check(
      'links flapped and caused suspicions',
      `${count} times, ${suspicions} suspicions by Folkmoot`,
      count > 0 && suspicions > 0 ? 'met' : 'not met',
    )
  },
}

export const partition: Scenario = {
  name: 'partition',
  title: 'A partition of three against seven',
  about:
    'Five members of Folkmoot and five Serf agents. Three of them, of both kinds, are cut off from the others. Members may declare only the other side failed, and all must find each other again afterwards.',
  machines: 10,
  needsFirewall: true,
  duration: 60_000,
  async play(pool) {
    await pool.start({ folkmoot: 5, serf: 5 })
    const length = Math.max(MIN_PARTITION_MS, pool.duration)
    const until = performance.now() + length
    const events = pool.sendEvents(5, until, () => pool.members)
    const { healed } = await split(pool, mixed(pool, 3), length)
    await events
    const { length: failures } = pool.record.failures
    pool.record.check(
      'the partition is noticed',
      `${failures} failures declared`,
      failures > 0 ? 'met' : 'not met',
    )
    await pool.recover(UNEVEN_HEALED_WITHIN)
    healed()
  },
}

export const halves: Scenario = {
  name: 'halves',
  title: 'A partition of eight against eight, timed',
  about:
    'Eight members of Folkmoot and eight Serf agents, half of each on either side for 40 s. All must declare the other side failed within 22 s, and all must be alive everywhere 29 s after the partition ends.',
  machines: 16,
  needsFirewall: true,
  duration: HALVES,
  hasFixedDuration: true,
  async play(pool) {
    await pool.start({ folkmoot: 8, serf: 8 })
    const here = mixed(pool, 8)
    const { cutAt, healed } = await split(pool, here, HALVES)
    const marked = allFailedAfter(pool, here, cutAt)
    const measured = marked === undefined ? 'some never were' : `the last after ${Math.round(marked)} ms`
    pool.record.check('all declare the other side failed', measured, marked === undefined ? 'not met' : 'met')
    pool.record.check(
      `the other side is declared failed within ${FAILED_WITHIN / 1000} s`,
      measured,
      marked !== undefined && marked <= FAILED_WITHIN ? 'met' : 'not met',
    )
    await pool.recover(HEALED_WITHIN)
    healed()
  },
}
