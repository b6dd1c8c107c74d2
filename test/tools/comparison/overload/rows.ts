/** The subject `overload`. Both builds play a workload at the same time, so they meet the same load on the machine. */
import { inspect } from 'node:util'
import { startBroker } from '../../../support/processes/brokers.ts'
import { kill } from '../../../support/processes/child-process.ts'
import { PostgresServer } from '../../../support/servers/postgres-server.ts'
import type { Scope } from '../../../support/servers/programs.ts'
import { type Build, inScope } from '../builds.ts'
import type { Figures, HistoryKey, Row } from '../compare.ts'
import { serveQueries } from './backend.ts'
import { Contestant, type Result } from './contestant.ts'
import { verdictOf } from './starvation.ts'
import { EXCESSIVE, FITTING, GUIDE_CONCURRENCY, timeoutOf, type Workload, workloadOf } from './workloads.ts'

/** If a build waits for a core for more than this share of a timeout, its figures describe the machine. */
const MAX_STARVED_SHARE = 0.6

/** The answers of a collapsing workload vary twofold, so four histories can make equal builds look different. */
const MAX_COLLAPSING_HISTORIES = 16

/** A longer turn makes health checks fail. */
const MAX_HARMLESS_TURN_MS = 1_000

const TOLERANCES = {
  'answers in time': { factor: 1.18, margin: 10, isHigherBetter: true, minShare: 0.75 },
  'longest turn in ms': { factor: 1.5, margin: 250, minShare: 0.75 },
  'needless warnings': { factor: 0, margin: 0, isAbsolute: true },
} as const
/** A workload lasts only seconds, and can end before other causes of its collapse are ruled out. */
const WARNING_TOLERANCES = {
  'collapses without a warning': { factor: 0, margin: 0.5, isAbsolute: true },
} as const
const CONCURRENCY_TOLERANCES = {
  'answers in time': TOLERANCES['answers in time'],
  'longest turn in ms': { factor: 0, margin: MAX_HARMLESS_TURN_MS, isAbsolute: true },
} as const
/** Failed requests of a workload that the other build answers completely. */
export const NEEDLESS_FAILURES = 'needless failures'

export function overloadRows(scope: Scope): Row[] {
  const contestants = new Map<Build['isBaseline'], Contestant>()
  const contestantOf = async (build: Build): Promise<Contestant> => {
    const known = contestants.get(build.isBaseline)
    if (known !== undefined) return known
    const contestant = await Contestant.start(scope, build)
    contestants.set(build.isBaseline, contestant)
    await playTogether([contestant], { row: 'warm-up', seed: 0, index: 0 })
    return contestant
  }
  const play = async (
    builds: readonly Build[],
    key: HistoryKey,
    concurrency?: number,
  ): ReturnType<Row['play']> => {
    const workload = workloadOf(key)
    const all = await Promise.all(builds.map(contestantOf))
    const results: Result[] = []
    // Handlers that really compute would compete for the cores.
    for (const group of workload.database === undefined ? [all] : all.map((one) => [one]))
      results.push(...(await playTogether(group, key, concurrency)))
    const drawn = key.row.endsWith('random')
      ? `${inspect(workload, { depth: 3, compact: true, breakLength: Number.POSITIVE_INFINITY })}, `
      : ''
    return {
      work: `${drawn}${results[0].sent} requests, ${results.map(({ starvedMs }) => Math.round(starvedMs)).join(' / ')} ms without a core`,
      figures: results.map((result) => figuresOf(result, results, timeoutOf(workload))),
    }
  }
  const excessive = { histories: 1, maxHistories: 4, tolerances: TOLERANCES, play }
  const fitting: Omit<Row, 'name'> = {
    ...excessive,
    tolerances: { [NEEDLESS_FAILURES]: { factor: 1.25, margin: 10, keepsZero: true }, ...TOLERANCES },
  }
  const rowOf = (name: string, kind: Omit<Row, 'name'>): Row => ({
    ...kind,
    name: `overload/${name}`,
    maxHistories: name in GUIDE_CONCURRENCY ? MAX_COLLAPSING_HISTORIES : kind.maxHistories,
    tolerances: name in GUIDE_CONCURRENCY ? { ...kind.tolerances, ...WARNING_TOLERANCES } : kind.tolerances,
  })
  return [
    ...Object.keys(FITTING).map((name) => rowOf(name, fitting)),
    ...Object.keys(EXCESSIVE).map((name) => rowOf(name, excessive)),
    ...Object.entries(GUIDE_CONCURRENCY).map(
      ([name, concurrency]): Row => ({
        ...excessive,
        name: `overload/concurrency/${name}`,
        tolerances: CONCURRENCY_TOLERANCES,
        play: (builds, key) => play(builds, key, concurrency),
      }),
    ),
    { ...fitting, name: 'overload/random', histories: 8 },
  ]
}

function figuresOf(result: Result, all: readonly Result[], timeoutMs: number): Figures {
  const { sent, answered, timedOut, hasFailures, hasWarned, longestTurnMs, starvedMs } = result
  const isHarmless = !hasFailures && longestTurnMs < MAX_HARMLESS_TURN_MS
  const verdict = verdictOf(result, all, timeoutMs)
  const hadCore = starvedMs < MAX_STARVED_SHARE * timeoutMs
  return {
    [NEEDLESS_FAILURES]: verdict === 'met' || verdict === 'lost' ? sent - answered : undefined,
    'answers in time': hadCore ? answered : undefined,
    'longest turn in ms': hadCore ? longestTurnMs : undefined,
    'needless warnings': hadCore ? Number(hasWarned && isHarmless) : undefined,
    'collapses without a warning': hadCore ? Number(timedOut > answered && !hasWarned) : undefined,
  }
}

function playTogether(
  contestants: readonly Contestant[],
  key: HistoryKey,
  concurrency?: number,
): Promise<Result[]> {
  return inScope(async (scope) => {
    const addresses = {
      queryPort: await serveQueries(scope),
      databaseUrl: await startDatabase(scope, workloadOf(key)),
    }
    await Promise.all(contestants.map((one) => one.prepare(key, addresses, concurrency)))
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
