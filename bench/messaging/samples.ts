/** Measures a workload. The systems take turns, so that other work on the machine affects all. */
import { quantile } from '../../test/harness/report/statistics.ts'
import type { SystemName } from './clients/all.ts'
import { longPath } from './long-path.ts'
import { LOOPBACK, System } from './system.ts'
import type { Workload } from './workloads.ts'

/** The threads that compile, and collect garbage. Before Node.js 24 they have no name. */
const V8_THREADS = 'V8Worker'
/** Compiling has ended when they have less than this share of the CPU time in two samples in a row. */
const MAX_V8_SHARE = 0.04
/** Garbage collection alone can exceed that share. */
const WARM_UP_SAMPLES = { min: 5, max: 20 } as const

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
  for (let count = 1, calm = 0; count <= WARM_UP_SAMPLES.max; count++) {
    const [v8Before, allBefore] = [system.cpuMicroseconds(V8_THREADS), system.cpuMicroseconds()]
    await workload.run(system, workload.sampleMs)
    const share = (system.cpuMicroseconds(V8_THREADS) - v8Before) / (system.cpuMicroseconds() - allBefore)
    calm = share < MAX_V8_SHARE ? calm + 1 : 0
    // On a long path the network sets the pace, and two samples open the windows.
    if (workload.path === undefined ? count >= WARM_UP_SAMPLES.min && calm >= 2 : count === 2) return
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
    const machines = workload.path
      ? await longPath({ after: (end) => ends.push(end) }, workload.path)
      : Array.from({ length: workload.processes }, () => LOOPBACK)
    const systems = names.map((name) => new System(name, machines))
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
