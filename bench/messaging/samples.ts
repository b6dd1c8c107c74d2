/** Measures a workload. The systems take turns, so that other work on the machine affects all. */
import { quantile } from '../../test/harness/report/statistics.ts'
import type { SystemName } from './clients/all.ts'
import { longPath } from './long-path.ts'
import { LOOPBACK, System } from './system.ts'
import type { Workload } from './workloads.ts'

/** Compiling has ended when this many samples in a row save less than 5% of the CPU time. */
const STEADY_SAMPLES = 2
const MIN_WARM_UP_SAMPLES = 6
const MAX_WARM_UP_SAMPLES = 15

export interface Sample {
  perSecond: number
  /** For one operation. */
  cpuMicroseconds: number
  /** NaN if the operations are not timed. */
  medianMicroseconds: number
  p99Microseconds: number
}

export type Samples = Map<SystemName, Sample[]>

async function sample(workload: Workload, system: System): Promise<Sample> {
  const cpuBefore = system.cpuMicroseconds()
  const startedAt = performance.now()
  const { operations, latenciesMs = [] } = await workload.run(system, workload.sampleMs)
  return {
    perSecond: (operations / (performance.now() - startedAt)) * 1_000,
    cpuMicroseconds: (system.cpuMicroseconds() - cpuBefore) / operations,
    medianMicroseconds: quantile(latenciesMs, 0.5) * 1_000,
    p99Microseconds: quantile(latenciesMs, 0.99) * 1_000,
  }
}

async function warmUp(workload: Workload, system: System): Promise<void> {
  let least = Number.POSITIVE_INFINITY
  for (let count = 1, steady = 0; count <= MAX_WARM_UP_SAMPLES; count++) {
    const { cpuMicroseconds } = await sample(workload, system)
    steady = cpuMicroseconds > least * 0.95 ? steady + 1 : 0
    least = Math.min(least, cpuMicroseconds)
    // On a long path the network sets the pace, and one sample opens the windows.
    if (workload.path !== undefined || (count >= MIN_WARM_UP_SAMPLES && steady >= STEADY_SAMPLES)) return
  }
}

/** Each workload has its own processes, so that it measures the same alone as in a full run. */
export async function measure(
  workload: Workload,
  names: readonly SystemName[],
  rounds: number,
  start: 'warm' | 'cold',
): Promise<Samples> {
  const ends: (() => unknown)[] = []
  try {
    const places = workload.path
      ? await longPath({ after: (end) => ends.push(end) }, workload.path)
      : Array.from({ length: workload.processes }, () => LOOPBACK)
    const systems = names.map((name) => new System(name, places))
    ends.push(...systems.map((system) => () => system.stop()))
    await Promise.all(systems.map((system) => system.connect(workload.content)))
    if (start === 'warm') for (const system of systems) await warmUp(workload, system)
    const samples: Samples = new Map(names.map((name) => [name, []]))
    for (let round = 0; round < rounds; round++)
      for (const system of systems) samples.get(system.name)?.push(await sample(workload, system))
    return samples
  } finally {
    for (const end of ends.reverse()) await end()
  }
}
