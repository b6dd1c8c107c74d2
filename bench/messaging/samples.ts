/** Measures a workload. The systems take turns, so that other work on the machine affects all. */
import { quantile } from '../../test/support/report/statistics.ts'
import { type Entrant, Schedule } from '../schedule.ts'
import type { SystemName } from './clients/all.ts'
import { longPath } from './long-path.ts'
import { LOOPBACK, System } from './system.ts'
import type { Work, Workload } from './workloads.ts'

/** The first seconds of a paced workload, in which V8 compiles most of its code. */
export const START_MS = 15_000
/** On a long path the network sets the pace, and two samples open the windows. */
const WARM_UP_SAMPLES = { paced: 30, saturated: 6, longPath: 2 } as const

export interface Sample {
  perSecond: number
  /** For one operation. */
  cpuMicroseconds: number
  /** The part of the first process, which is the publisher or the caller. */
  senderMicroseconds: number
  /** NaN if the operations are not timed. */
  medianMicroseconds: number
  p99Microseconds: number
}

/** By the label of the entrant. */
export type Samples = Map<string, Sample[]>

/** Runs the workload a number of times without a pause. */
export async function sample(workload: Workload, system: System, times = 1): Promise<Sample> {
  const cpuBefore = system.cpuMicroseconds()
  const startedAt = performance.now()
  const works: Work[] = []
  while (works.length < times) works.push(await workload.run(system, workload.sampleMs))
  const elapsedMs = performance.now() - startedAt
  const operations = works.reduce((sum, work) => sum + work.operations, 0)
  const cpu = system.cpuMicroseconds().map((after, i) => (after - cpuBefore[i]) / operations)
  const latenciesMs = works.flatMap((work) => work.latenciesMs ?? [])
  return {
    perSecond: (operations / elapsedMs) * 1_000,
    cpuMicroseconds: cpu.reduce((sum, one) => sum + one),
    senderMicroseconds: cpu[0],
    medianMicroseconds: quantile(latenciesMs, 0.5) * 1_000,
    p99Microseconds: quantile(latenciesMs, 0.99) * 1_000,
  }
}

/** The first seconds of each system, without a pause and with no other system beside it. */
export async function measureStart(
  workload: Workload,
  entrants: readonly Entrant<SystemName>[],
): Promise<Samples> {
  const measured = await new Schedule(entrants).run(1, (entrant) =>
    withSystems(workload, [entrant], ([{ system }]) =>
      sample(workload, system, START_MS / workload.sampleMs),
    ),
  )
  return byLabel(measured)
}

export function measure(
  workload: Workload,
  entrants: readonly Entrant<SystemName>[],
  rounds: number,
  start: 'warm' | 'cold',
): Promise<Samples> {
  const { isPaced, path } = workload
  return withSystems(workload, entrants, async (systems) => {
    const schedule = new Schedule(systems)
    const turn = ({ system }: Entrant<System>) => sample(workload, system)
    if (start === 'warm')
      await schedule.run(WARM_UP_SAMPLES[isPaced ? 'paced' : path ? 'longPath' : 'saturated'], turn)
    return byLabel(await schedule.run(rounds, turn))
  })
}

function byLabel(measured: readonly { label: string; samples: Sample[] }[]): Samples {
  return new Map(measured.map(({ label, samples }) => [label, samples]))
}

/** Each workload has its own processes, so that it measures the same alone as in a full run. */
async function withSystems<Value>(
  workload: Workload,
  entrants: readonly Entrant<SystemName>[],
  use: (systems: readonly Entrant<System>[]) => Promise<Value>,
): Promise<Value> {
  const ends: (() => unknown)[] = []
  // Ctrl-C skips the `finally` block, and the namespaces of a long path outlive a process.
  const endAtExit = () => {
    for (const end of ends.toReversed()) end()
  }
  process.once('exit', endAtExit)
  try {
    const machines = workload.path
      ? await longPath({ after: (end) => ends.push(end) }, workload.path)
      : Array.from({ length: workload.processes }, () => LOOPBACK)
    const systems = entrants.map(({ system, label }) => ({ label, system: new System(system, machines) }))
    for (const { system } of systems) ends.push(() => system.stop())
    await Promise.all(systems.map(({ system }) => system.connect(workload.content)))
    return await use(systems)
  } finally {
    process.off('exit', endAtExit)
    for (const end of ends.reverse()) await end()
  }
}
