/** A slow listener in a large cluster that changes all the time. It must cost neither acks nor memory. */
import { memoryOf } from '../../support/processes/process-cost.ts'
import { heldBy } from '../../support/processes/thread-memory.ts'
import { growthOf } from '../../support/report/statistics.ts'
import { type AckTimes, ackTimes } from '../ack-times.ts'
import { Crowd } from '../crowd.ts'
import type { Scenario, StressPool } from '../pool.ts'
import type { HostProcess } from '../pool-members.ts'

const NAME = 'host'
const MEMBERS = 10_000
const CHANGES_PER_SECOND = 5_000
const LISTENER_DELAY_MS = 100
const SAMPLE_EVERY_MS = 2_500
/** Memory is judged in the second half of the slow time, if that half is this long. */
const MIN_JUDGED_MS = 60_000
/** A queue that kept 200 bytes of each change would grow by 60. */
const MAX_GROWTH_MIB_PER_MINUTE = { held: 6, resident: 30 }
const BOUND = 60_000

/** Returns the growth of the memory in the second half of the time, in MiB a minute. */
async function memoryGrowth(pool: StressPool, { pid }: HostProcess, until: number) {
  const samples: { at: number; held: number; resident: number }[] = []
  while (performance.now() < until) {
    process.kill(pid, 'SIGUSR2')
    await pool.pause(SAMPLE_EVERY_MS, SAMPLE_EVERY_MS)
    samples.push({ at: performance.now(), held: heldBy(pid)?.held ?? 0, resident: memoryOf(pid).resident })
  }
  const growth = (kind: 'held' | 'resident') =>
    growthOf(samples.slice(samples.length >> 1).map((one) => ({ at: one.at, bytes: one[kind] }))).perHour /
    60 /
    2 ** 20
  return { held: growth('held'), resident: growth('resident') }
}

/** The ack times without a slow listener, before and after, show the noise of the machine. */
function checkAcks({ record }: StressPool, before: AckTimes, slow: AckTimes, after: AckTimes): void {
  const noise = (share: 'p50' | 'p90' | 'p99') => Math.max(before[share], after[share])
  const isAsFast =
    slow.p50 < noise('p50') * 1.5 + 0.5 && slow.p90 < noise('p90') * 2 + 3 && slow.p99 < noise('p99') * 3 + 20
  const times = [before, slow, after].map(({ p50, p90, p99 }) => `${p50}/${p90}/${p99}`)
  record.check(
    'acks are as fast beside the slow listener',
    `p50/p90/p99 in ms before, beside and after it: ${times.join(', ')}; ${slow.unanswered} of ${slow.pings} unanswered`,
    isAsFast && slow.unanswered === 0 ? 'met' : 'not met',
  )
}

/** Compares the member list and the events with the truth. Changes that UDP has lost are sent again. */
async function differing(host: HostProcess, crowd: Crowd): Promise<string[]> {
  const list = new Map((await host.call('members', NAME)).map((member) => [member.name, member]))
  const byEvents = await host.call('statusesByEvents', NAME)
  const wrong = crowd.members.filter(({ name, status, incarnation }) => {
    const listed = list.get(name)
    return listed?.status !== status || listed.incarnation !== incarnation || byEvents?.get(name) !== status
  })
  for (const member of wrong) crowd.announce(member, { isKnown: false })
  crowd.flush()
  return wrong.map(
    ({ name, status }) =>
      `${name} is ${status}, listed as ${list.get(name)?.status}, by events ${byEvents?.get(name)}`,
  )
}

export const crowd: Scenario = {
  name: 'crowd',
  title: 'A slow listener among 10,000 members',
  about: `${CHANGES_PER_SECOND} times a second one of ${MEMBERS} made-up members joins or fails. In the middle half of the time a listener takes ${LISTENER_DELAY_MS} ms for each event. Pings must be answered as fast as without it, and its events must lead to the true member list. Memory is judged from \`--for 4m\` on.`,
  machines: 1,
  needsFirewall: false,
  duration: 40_000,
  async play(pool) {
    const host = await pool.host()
    const address = await host.call('start', { nodeName: NAME, bind: `${host.machine.ip}:0` }, 'errors')
    const crowd = await Crowd.start(MEMBERS, pool.machines.own, address)
    for (const member of crowd.members) crowd.announce(member)
    let changes = 0
    const churn = (share: number) => {
      const until = performance.now() + share * pool.duration
      const change = () => {
        changes += 1
        crowd.change(pool.pick(crowd.members))
      }
      return Promise.all([
        ackTimes(pool, { name: NAME, address }, until),
        memoryGrowth(pool, host, until),
        pool.evenly(CHANGES_PER_SECOND, until, change),
      ])
    }
    const [before] = await churn(1 / 4)
    await host.call('listenSlowly', NAME, LISTENER_DELAY_MS)
    const [slow, growth] = await churn(1 / 2)
    const received = await host.call('listenSlowly', NAME, 0)
    const [after] = await churn(1 / 4)
    const rate = Math.round(changes / (pool.duration / 1_000))
    const capacity = Math.round(pool.duration / 2 / LISTENER_DELAY_MS)
    pool.record.check(
      'the listener is busy, and far slower than the changes',
      `${rate} changes a second; it received ${received} events, and had time for ${capacity}`,
      rate > 0.9 * CHANGES_PER_SECOND && received > capacity / 4 && received < changes / 100
        ? 'met'
        : 'not met',
    )
    checkAcks(pool, before, slow, after)
    if (pool.duration / 4 >= MIN_JUDGED_MS) {
      const { held, resident } = MAX_GROWTH_MIB_PER_MINUTE
      pool.record.check(
        'memory is flat beside the slow listener',
        `MiB a minute: ${growth.held.toFixed(1)} held, ${growth.resident.toFixed(1)} resident`,
        growth.held < held && growth.resident < resident ? 'met' : 'not met',
      )
    }
    await pool.recover(BOUND, () => differing(host, crowd))
    crowd.close()
  },
}
