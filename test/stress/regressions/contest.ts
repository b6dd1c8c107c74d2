/** Plays each workload with a build, 0.5.0 and 0.6.0 at the same time, so that all meet the same load on the machine. */
import { releasedLibrary } from '../../support/released.ts'
import { Contestant } from './contestant.ts'
import { type Outcome, type Verdict, verdictOf } from './rule.ts'
import { describeWorkload, sendTimesOf, type Workload } from './workloads.ts'

const RELEASES = ['0.5.0', '0.6.0'] as const
/** It is not judged. It has the code of each process compiled before the first workload that is. */
const WARM_UP: Workload = {
  requests: { burst: 2_000 },
  timeoutMs: 20_000,
  ioMs: 1,
  computeMs: 0,
  http: { clients: 4, pageMs: 3, pauseMs: 0 },
}

export interface Round {
  readonly workload: string
  readonly verdict: Verdict
  /** The verdict on 0.6.0, which has regressions against 0.5.0. It shows whether the round can detect one. */
  readonly knownBadVerdict: Verdict
  readonly measured: string
  /** The time in which all members started and connected. */
  readonly preparedAfterMs: number
}

/** `library` is the specifier of the build under test. */
export async function playContest(
  library: string,
  workloads: Iterable<Workload>,
  seed: number,
  log: (line: string) => void,
): Promise<Round[]> {
  const contestants = [library, ...RELEASES.map(releasedLibrary)].map((one) => new Contestant(one))
  const play = async (workload: Workload) => {
    const times = sendTimesOf(workload, seed)
    const startedAt = performance.now()
    await Promise.all(contestants.map((one) => one.prepare(workload)))
    const preparedAfterMs = performance.now() - startedAt
    const outcomes = await Promise.all(contestants.map((one) => one.play(workload, times)))
    await Promise.all(contestants.map((one) => one.finish()))
    return { ...judge(workload, outcomes), preparedAfterMs }
  }
  try {
    await play(WARM_UP)
    const rounds: Round[] = []
    for (const workload of workloads) {
      const round = await play(workload)
      log(`${round.workload}: ${round.verdict}. ${round.measured}`)
      rounds.push(round)
    }
    return rounds
  } finally {
    await Promise.all(contestants.map((one) => one.stop()))
  }
}

/** The rounds in which the judge convicts 0.6.0 and the build passes. A run without one has shown nothing. */
export function tellingRounds(rounds: readonly Round[]): Round[] {
  return rounds.filter(({ verdict, knownBadVerdict }) => verdict === 'met' && knownBadVerdict === 'lost')
}

function judge(workload: Workload, outcomes: readonly Outcome[]): Omit<Round, 'preparedAfterMs'> {
  const [build, good, knownBad] = outcomes
  return {
    workload: describeWorkload(workload),
    verdict: verdictOf(build, [good, knownBad], workload.timeoutMs),
    knownBadVerdict: verdictOf(knownBad, [good], workload.timeoutMs),
    measured: ['this build', ...RELEASES]
      .map((name, i) => `${name}: ${describeOutcome(outcomes[i])}`)
      .join('; '),
  }
}

function describeOutcome({ sent, answered, failures, slowestMs, starvedMs }: Outcome): string {
  const reasons = [...failures].map(([reason, count]) => `, ${count} ${reason}`).join('')
  return `${answered} of ${sent}${reasons}, slowest ${Math.round(slowestMs)} ms, ${Math.round(starvedMs)} ms without a core`
}
