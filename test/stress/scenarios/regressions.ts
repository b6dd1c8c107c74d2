/** The same workloads with this build and with the previous release. */
import { during } from '../../support/overload/loops.ts'
import { show } from '../../tools/comparison/compare.ts'
import { playShortForm, tellingLines } from '../../tools/comparison/overload/short-form.ts'
import type { Scenario, StressPool } from '../pool.ts'

export const regressions: Scenario = {
  name: 'regressions',
  title: 'Workloads that the previous release answers',
  about:
    "A part of `npm run compare`. This build and the previous release play the same bursts and steady rates, with and without the responder's own HTTP traffic and periodic work. If that release answers a whole workload in time, this build must too. `--package` selects the build.",
  machines: 0,
  needsFirewall: false,
  duration: 180_000,
  play,
}

async function play({ build, seed, duration, record, log }: StressPool): Promise<void> {
  record.hasFaults = false
  const lines = await playShortForm({ folder: build, seed, log }, during(duration))
  for (const { row, figure, build: failures, verdict } of lines)
    if (verdict !== 'undecided')
      record.check(row, `${show(failures)} ${figure}`, verdict === 'worse' ? 'not met' : 'met')
  const { length } = tellingLines(lines)
  record.check(
    'the previous release answers a whole workload, and so sets a bound',
    `in ${length} of ${lines.length} workloads`,
    length > 0 ? 'met' : 'not met',
  )
}
