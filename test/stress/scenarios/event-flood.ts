/** More user events than the processors can carry. Overload must not look like a failure. */
import { formatNumber } from '../../support/report/statistics.ts'
import { limitCpu } from '../cpu-quota.ts'
import type { Scenario, StressPool } from '../pool.ts'

const MEMBERS = 8
const EVENTS_PER_SECOND = 1_000
/** For all members together. */
const QUOTA_CORES = 0.5
const MAX_ANSWERS_PER_MISSED_EVENT = 1.2
/** The time in which each event must be delivered or reported as lost after the flood. */
const DRAIN_TIMEOUT_MS = 60_000
const BOUND = 20_000

/** Floods the cluster, and waits until each member has accounted for each event. */
async function floodAndDrain(pool: StressPool): Promise<void> {
  const { folkmoot: members, record } = pool
  const sentBy = await Promise.all(
    members.map((member) => member.flood(EVENTS_PER_SECOND / MEMBERS, pool.duration)),
  )
  const sent = sum(sentBy)
  const endsAt = performance.now() + DRAIN_TIMEOUT_MS
  let counts: { received: number; lost: number }[]
  const isDrained = () => counts.every(({ received, lost }) => received + lost === sent)
  do {
    await pool.pause(1_000, 1_000)
    counts = await Promise.all(members.map((member) => member.eventCounts()))
  } while (!isDrained() && performance.now() < endsAt)
  const received = sum(counts.map((one) => one.received))
  record.check(
    'each accepted event is delivered once or reported as lost',
    `${sent} events in ${pool.duration / 1_000} s; ${received} delivered and ${sum(counts.map(({ lost }) => lost))} lost of ${sent * MEMBERS}`,
    sent > 0 && isDrained() ? 'met' : 'not met',
  )

  const counters = await Promise.all(members.map((member) => member.counters()))
  const [answers, missed] = ['events.repaired', 'events.missed'].map((name) =>
    sum(counters.map((one) => one[name] ?? 0)),
  )
  record.check(
    `at most ${MAX_ANSWERS_PER_MISSED_EVENT} repair answers for each missed event`,
    `${answers} answers for ${missed} missed events, ${formatNumber(answers / received)} for each delivery`,
    answers <= MAX_ANSWERS_PER_MISSED_EVENT * missed ? 'met' : 'not met',
  )
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}

export const flood: Scenario = {
  name: 'flood',
  title: 'A flood of user events',
  about: `${MEMBERS} members of Folkmoot try to send ${EVENTS_PER_SECOND} user events a second together, and await each of them. Every member must deliver each event once, or report it as lost.`,
  machines: MEMBERS,
  needsFirewall: false,
  duration: 30_000,
  async play(pool) {
    await pool.start({ folkmoot: MEMBERS, serf: 0 })
    await floodAndDrain(pool)
    await pool.recover(BOUND)
  },
}

export const quota: Scenario = {
  ...flood,
  name: 'quota',
  title: 'A flood of user events under a CPU quota',
  about: `${flood.about} They share ${QUOTA_CORES} cores: in a cgroup, or without root by SIGSTOP and SIGCONT.`,
  async play(pool) {
    await pool.start({ folkmoot: MEMBERS, serf: 0 })
    const { how, lift } = limitCpu(
      pool.members.map(({ pid }) => pid),
      QUOTA_CORES,
    )
    pool.log(`limited to ${QUOTA_CORES} cores by ${how}`)
    await floodAndDrain(pool).finally(lift)
    await pool.recover(BOUND)
  },
}
