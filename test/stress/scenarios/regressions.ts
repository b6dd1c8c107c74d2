/** The same workloads with this build and with earlier releases. */
import { SeededRandom } from '../../../src/util/random.ts'
import { during } from '../../support/overload/loops.ts'
import type { Scenario, StressPool } from '../pool.ts'
import { playContest, tellingRounds } from '../regressions/contest.ts'
import { PATIENCE_MS } from '../regressions/contestant.ts'
import { FIXED_WORKLOADS, randomWorkload, type Workload } from '../regressions/workloads.ts'
import { installPacked } from '../service/packed.ts'

export const regressions: Scenario = {
  name: 'regressions',
  title: 'Workloads that earlier releases answer',
  about:
    "This build, 0.5.0 and 0.6.0 play the same bursts and steady rates, with and without the responder's own HTTP traffic and periodic work. If a release answers a whole workload in time, this build must too. `--package` selects the build.",
  machines: 0,
  needsFirewall: false,
  duration: 180_000,
  play,
}

function* workloadsOf(seed: number, durationMs: number): Generator<Workload> {
  const goesOn = during(durationMs)
  const random = new SeededRandom(seed)
  yield* FIXED_WORKLOADS
  while (goesOn()) yield randomWorkload(random)
}

async function play({ build, folder, seed, duration, record, log }: StressPool): Promise<void> {
  const library = build === undefined ? 'folkmoot' : installPacked(build, folder)
  const rounds = await playContest(library, workloadsOf(seed, duration), seed, log)
  for (const { workload, verdict, measured } of rounds)
    if (verdict === 'met' || verdict === 'lost')
      record.check(workload, measured, verdict === 'met' ? 'met' : 'not met')
  const { length } = tellingRounds(rounds)
  record.check(
    'the run detects a regression of 0.6.0 that this build does not have',
    `in ${length} of ${rounds.length} workloads`,
    length > 0 ? 'met' : 'not met',
  )
  for (const { preparedAfterMs } of rounds)
    record.recoveries.push({ bound: PATIENCE_MS, agreedAfter: preparedAfterMs, differing: [] })
}
