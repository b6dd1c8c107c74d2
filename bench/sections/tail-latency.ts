/** What coincides with the slowest 1% of the requests of a service. */
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import type { Cell, Context, SectionResult } from '../../test/support/report/report.ts'
import { quantile } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { CLIENTS, type SystemName } from '../messaging/clients/all.ts'
import { START_MS } from '../messaging/samples.ts'
import { LOOPBACK, System } from '../messaging/system.ts'
import { clockMs, type Span, type Timeline } from '../messaging/timeline.ts'
import { WORKLOADS } from '../messaging/workloads.ts'
import { type Entrant, entrantsOf, Schedule } from '../schedule.ts'

const PHASES = 3
const WORKLOAD = WORKLOADS['service-payload']
/** They compile, and help to collect garbage. Before Node.js 24 they have no name. */
const V8_THREADS = 'V8Worker'

interface Phase extends Span {
  v8Ms: number
}

const lengthOf = ({ from, to }: Span): number => to - from
const overlaps = (one: Span, other: Span): boolean => one.from < other.to && other.from < one.to

function rowOf(phase: Phase, timelines: readonly Timeline[]): Record<string, Cell> {
  const inPhase = (span: Span) => overlaps(span, phase)
  const collections = timelines.map((one) => one.collections.filter(inPhase))
  const pauses = collections.flat().map(lengthOf)
  const requests = timelines.flatMap((one, caller) =>
    one.requests.filter(inPhase).map((request) => ({
      ms: lengthOf(request),
      hasMetPause: [caller, request.receiver].some((i) =>
        collections[i].some((span) => overlaps(span, request)),
      ),
    })),
  )
  const latenciesMs = requests.map(({ ms }) => ms)
  const slowMs = quantile(latenciesMs, 0.99)
  const percentPaused = (some: typeof requests) =>
    (100 * some.filter((one) => one.hasMetPause).length) / some.length
  return {
    'median, ms': quantile(latenciesMs, 0.5),
    '99%, ms': slowMs,
    'slowest 1% in a collection, %': percentPaused(requests.filter(({ ms }) => ms >= slowMs)),
    'all in a collection, %': percentPaused(requests),
    collections: pauses.length,
    'their sum, ms': pauses.reduce((sum, ms) => sum + ms, 0),
    'longest, ms': Math.max(0, ...pauses),
    'threads of V8, ms': phase.v8Ms,
  }
}

async function rowsOf(
  { system: name, label }: Entrant<SystemName>,
  phaseMs: number,
): Promise<Record<string, Cell>[]> {
  const system = new System(
    name,
    Array.from({ length: WORKLOAD.processes }, () => LOOPBACK),
  )
  const timelines = () => Promise.all(system.processes.map((one) => one.call('timeline')))
  const v8Ms = () => system.pids.reduce((sum, pid) => sum + cpuOf(pid, V8_THREADS), 0) / 1_000
  try {
    await system.connect(WORKLOAD.content)
    await timelines()
    const phases: Phase[] = []
    while (phases.length < PHASES) {
      const [from, before] = [clockMs(), v8Ms()]
      while (clockMs() < from + phaseMs) await WORKLOAD.run(system, WORKLOAD.sampleMs)
      phases.push({ from, to: clockMs(), v8Ms: v8Ms() - before })
    }
    const recorded = await timelines()
    return phases.map((phase, i) => ({
      system: `${label}, from ${(i * phaseMs) / 1_000} s`,
      ...rowOf(phase, recorded),
    }))
  } finally {
    await system.stop()
  }
}

export async function run({ size, twice, systems = ['Folkmoot', 'Redis'] }: Context): Promise<SectionResult> {
  checkNames('--systems', systems, CLIENTS)
  const entrants = entrantsOf(
    WORKLOAD.systems.filter((name) => systems.includes(name)),
    twice,
  )
  const phaseMs = size === 'quick' ? WORKLOAD.sampleMs : START_MS
  const measured = await new Schedule(entrants).run(1, (entrant) => rowsOf(entrant, phaseMs))
  const rows = measured.flatMap(({ samples }) => samples.flat())
  const note =
    'A request is in a collection if the main thread of its caller or receiver has paused for one meanwhile.'
  const title = 'The slowest requests'
  return {
    title,
    method: `${WORKLOAD.title}.`,
    tables: [{ title, rows, note }],
    plots: [],
  }
}
