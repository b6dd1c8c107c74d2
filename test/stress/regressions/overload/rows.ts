/** The subject `overload`. All builds play a workload at the same time, so they meet the same load on the machine. */
import { inspect } from 'node:util'
import { startBroker } from '../../../support/processes/brokers.ts'
import { kill } from '../../../support/processes/child-process.ts'
import { PostgresServer } from '../../../support/servers/postgres-server.ts'
import type { Scope } from '../../../support/servers/programs.ts'
import { type Build, CONTROLS, inScope } from '../builds.ts'
import type { Figures, HistoryKey, Row } from '../compare.ts'
import { serveQueries } from './backend.ts'
import { Contestant, type Result } from './contestant.ts'
import { verdictOf } from './starvation.ts'
import { EXCESSIVE, FITTING, timeoutOf, type Workload, workloadOf } from './workloads.ts'

/** If a build waits for a core for more than this share of a timeout, its figures describe the machine. */
const MAX_STARVED_SHARE = 0.6

const TOLERANCES = {
  'answers in time': { factor: 1.18, margin: 10, isHigherBetter: true, minShare: 0.75 },
  'longest turn in ms': { factor: 1.5, margin: 250, minShare: 0.75 },
} as const
/** Failed requests of a workload that another build answers completely. */
export const NEEDLESS_FAILURES = 'needless failures'

export function overloadRows(scope: Scope): Row[] {
  const contestants = new Map<Build['release'], Contestant>()
  const contestantOf = async (build: Build): Promise<Contestant> => {
    const known = contestants.get(build.release)
    if (known !== undefined) return known
    const contestant = await Contestant.start(scope, build)
    contestants.set(build.release, contestant)
    await playTogether([contestant], { row: 'warm-up', seed: 0, index: 0 })
    return contestant
  }
  const play: Row['play'] = async (builds, key) => {
    const workload = workloadOf(key)
    const all = await Promise.all(builds.map(contestantOf))
    const results: Result[] = []
    // Handlers that really compute would compete for the cores.
    for (const group of workload.database === undefined ? [all] : all.map((one) => [one]))
      results.push(...(await playTogether(group, key)))
    const drawn = key.row.endsWith('random')
      ? `${inspect(workload, { depth: 3, compact: true, breakLength: Number.POSITIVE_INFINITY })}, `
      : ''
    return {
      work: `${drawn}${results[0].sent} requests, ${results.map(({ starvedMs }) => Math.round(starvedMs)).join(' / ')} ms without a core`,
      figures: results.map((result) => figuresOf(result, results, timeoutOf(workload))),
    }
  }
  const excessive = { histories: 1, maxHistories: 4, releases: CONTROLS, tolerances: TOLERANCES, play }
  const fitting: Omit<Row, 'name'> = {
    ...excessive,
    // 0.5.0 has no pacing, so it shows what can be answered.
    releases: ['0.5.0', ...CONTROLS],
    tolerances: { [NEEDLESS_FAILURES]: { factor: 1.25, margin: 10, keepsZero: true }, ...TOLERANCES },
  }
  return [
    ...Object.keys(FITTING).map((name) => ({ ...fitting, name: `overload/${name}` })),
    ...Object.keys(EXCESSIVE).map((name) => ({ ...excessive, name: `overload/${name}` })),
    { ...fitting, name: 'overload/random', histories: 8 },
  ]
}

function figuresOf(result: Result, all: readonly Result[], timeoutMs: number): Figures {
  const { sent, answered, longestTurnMs, starvedMs } = result
  const verdict = verdictOf(result, all, timeoutMs)
  const hadCore = starvedMs < MAX_STARVED_SHARE * timeoutMs
  return {
    [NEEDLESS_FAILURES]: verdict === 'met' || verdict === 'lost' ? sent - answered : undefined,
    'answers in time': hadCore ? answered : undefined,
    'longest turn in ms': hadCore ? longestTurnMs : undefined,
  }
}

function playTogether(contestants: readonly Contestant[], key: HistoryKey): Promise<Result[]> {
  return inScope(async (scope) => {
    const addresses = {
      queryPort: await serveQueries(scope),
      databaseUrl: await startDatabase(scope, workloadOf(key)),
    }
    await Promise.all(contestants.map((one) => one.prepare(key, addresses)))
    const results = await Promise.all(contestants.map((one) => one.play(key)))
    await Promise.all(contestants.map((one) => one.finish()))
    return results
  })
}

async function startDatabase(scope: Scope, { database }: Workload): Promise<string | undefined> {
  if (database === undefined) return undefined
  if (database === 'postgres') return (await PostgresServer.start(scope)).url()
  const { child, port } = await startBroker('Redis')
  scope.after(() => kill(child))
  return `redis://127.0.0.1:${port}`
}
