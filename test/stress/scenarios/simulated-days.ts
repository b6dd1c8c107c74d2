/** The faults of `everything` in virtual time: many hours of them, and without the noise of a machine. */
import { ownHeldBytes } from '../own-heap.ts'
import type { Scenario } from '../pool.ts'
import type { MemorySample } from '../record.ts'
import { FaultyCluster } from '../simulated/faulty-cluster.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const FAULTS_MS = 10 * MINUTE
const SLICE_MS = 10_000
const CALM_MS = 2 * MINUTE
/** In this time tables reach their size, and V8 compiles the code. */
const WARM_UP_MS = 6 * HOUR
/** Chance causes a few. Without the final check of a suspect there are nine an hour. */
const MAX_FALSE_FAILURES_PER_HOUR = 0.5
/** A rate cannot be told from less. */
const MIN_JUDGED_HOURS = 6

export const simulated: Scenario = {
  name: 'simulated',
  title: 'Hours of all faults in virtual time',
  about:
    'A plain and an encrypted cluster of nine simulated members, in rounds of twelve virtual minutes: kills, freezes, loss, flapping links, visitors, traffic, tags and keys. It plays as many rounds as fit its time, and judges memory from the seventh virtual hour on: `--for 2h`.',
  machines: 0,
  needsFirewall: false,
  duration: 30_000,
  async play(pool) {
    const { record } = pool
    const clusters = (['plain', 'encrypted'] as const).map(
      (kind) => new FaultyCluster(pool.random.below(2 ** 31), kind),
    )
    const samples: MemorySample[] = []
    const until = pool.end()
    let played = 0
    do {
      // The last round may be shorter. The pauses let the process handle a signal.
      for (let faults = 0; faults < FAULTS_MS && performance.now() < until; faults += SLICE_MS) {
        for (const cluster of clusters) cluster.run(SLICE_MS)
        played += SLICE_MS
        await pool.pause(0, 0)
      }
      for (const cluster of clusters)
        record.recoveries.push({ bound: CALM_MS, agreedAfter: cluster.recover(CALM_MS), differing: [] })
      played += CALM_MS
      if (played >= WARM_UP_MS) samples.push({ at: played, bytes: ownHeldBytes() })
    } while (performance.now() < until)
    if (samples.length > 0) record.memory.set('all', { who: 'all members', kind: 'folkmoot', samples })
    const hours = played / HOUR
    for (const { falseFailures, failures, kills } of clusters) {
      const most = MAX_FALSE_FAILURES_PER_HOUR * Math.max(hours, MIN_JUDGED_HOURS)
      record.check(
        `fewer than ${MAX_FALSE_FAILURES_PER_HOUR} false failures an hour in each simulated cluster`,
        `${falseFailures.length} of ${failures} failures after ${kills} kills in ${hours.toFixed(2)} hours ${falseFailures.slice(0, 4)}`.trim(),
        failures > 0 && falseFailures.length < most ? 'met' : 'not met',
      )
    }
  },
}
