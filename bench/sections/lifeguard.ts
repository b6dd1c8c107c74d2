/** The two experiments of the Lifeguard paper in virtual time. */

import type { ClusterOptions } from '../../src/options/options.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { median, quantile } from '../../test/support/report/statistics.ts'
import { CONFIGURATIONS, interval, threshold } from '../../test/support/simulated/lifeguard.ts'

const FULL = {
  members: 128,
  intervals: { seeds: 3, counts: [4, 16, 32], durationsMs: [2_048, 8_192, 32_768] },
  thresholds: { seeds: 12, counts: [1, 4, 8, 16] },
}
const QUICK: typeof FULL = {
  members: 16,
  intervals: { seeds: 1, counts: [4], durationsMs: [8_192] },
  thresholds: { seeds: 1, counts: [2] },
}
/** Longer than an unconfirmed suspicion, which lasts six times 5 log10(128) probe intervals. */
const THRESHOLD_MS = 80_000

/** Some members are blocked again and again. */
function falsePositives({ members, intervals }: typeof FULL, options: ClusterOptions) {
  const sums = { 'false positives': 0, 'at healthy members': 0, datagrams: 0, bytes: 0 }
  for (let seed = 1; seed <= intervals.seeds; seed++)
    for (const concurrent of intervals.counts)
      for (const lasting of intervals.durationsMs) {
        const anomalies = { concurrent, lasting, pausing: 64, length: 60_000 }
        const found = interval({ seed, members, options, anomalies })
        sums['false positives'] += found.all
        sums['at healthy members'] += found.atHealthy
        sums.datagrams += found.datagrams
        sums.bytes += found.bytes
      }
  return sums
}

/** Some members are blocked once, until all others have declared them failed. */
function latencies({ members, thresholds }: typeof FULL, options: ClusterOptions) {
  const runs = thresholds.counts.flatMap((concurrent) => {
    const anomalies = { concurrent, lasting: THRESHOLD_MS, pausing: 0, length: THRESHOLD_MS }
    return Array.from({ length: thresholds.seeds }, (_, i) =>
      threshold({ seed: i + 1, members, options, anomalies }),
    )
  })
  const full = runs.flatMap((one) => one.full)
  return {
    'first detection, ms': median(runs.flatMap((one) => one.first)),
    'detected by all, ms': median(full),
    'detected by all, 99%, ms': quantile(full, 0.99),
    undetected: runs.reduce((sum, { missed }) => sum + missed, 0),
  }
}

export async function run({ size, log }: Context): Promise<SectionResult> {
  const plan = size === 'quick' ? QUICK : FULL
  const rows = Object.entries(CONFIGURATIONS).map(([configuration, options]) => {
    log(`${configuration}`)
    return { configuration, ...falsePositives(plan, options), ...latencies(plan, options) }
  })
  const title = 'Lifeguard compared with SWIM'
  return {
    title,
    method: `${plan.members} members in virtual time. A blocked member can neither send nor receive.`,
    tables: [
      {
        title,
        rows,
        note: 'Counts and traffic are sums over the runs with repeated blocks. Times are medians of the runs with one long block.',
      },
    ],
    plots: [],
  }
}
