/** The callers and workers of one system, each in a process, and its broker if it has one. */
import { type ChildProcess, fork } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { startBroker } from '../../test/support/processes/brokers.ts'
import { Calls, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { releasedFolder } from '../../test/support/released.ts'
import { createCertificate } from '../../test/support/servers/certificates.ts'
import type { Entrant } from '../schedule.ts'
import type { JobFunctions } from './program.ts'
import { brokerOf, type SystemName } from './systems.ts'

export interface FleetSize {
  callers: number
  workers: number
  places?: number
  /** The `messagingMemoryLimit` of each caller. */
  budgetBytes?: number
}

export interface Fleet extends Entrant<SystemName> {
  readonly callers: readonly Calls<JobFunctions>[]
  readonly workers: readonly Calls<JobFunctions>[]
  /** Runs `work`, and returns its duration and the CPU time of each side. */
  measure<Result>(work: () => Promise<Result>): Promise<Cost & { result: Result }>
}

export interface Cost {
  elapsedMs: number
  callerMicroseconds: number
  workerMicroseconds: number
}

const cpuOfAll = (children: readonly ChildProcess[]) =>
  children.reduce((sum, { pid = 0 }) => sum + cpuOf(pid), 0)

/** The URL of a file in `lib/` of the previous release. */
export const previousLibrary = (file: string): string =>
  pathToFileURL(`${process.env.BASELINE ?? releasedFolder()}/lib/${file}`).href

function forkPrograms(system: SystemName, count: number): ChildProcess[] {
  const env = { ...process.env }
  if (system === 'previous') env.FOLKMOOT_LIBRARY = previousLibrary('index.js')
  const options = { env, execArgv: [...process.execArgv, '--expose-gc'], serialization: 'advanced' as const }
  const children = Array.from({ length: count }, () =>
    fork(new URL('./program.js', import.meta.url), options),
  )
  children.forEach(killAtExit)
  return children
}

/** Adds each process that it starts to `children`. */
async function startFleet(
  entrant: Entrant<SystemName>,
  size: FleetSize,
  children: ChildProcess[],
): Promise<Fleet> {
  const { system, label } = entrant
  const brokerName = brokerOf(system)
  const broker = brokerName && (await startBroker(brokerName))
  const sides = [size.callers, size.workers].map((count) => forkPrograms(system, count))
  children.push(...sides.flat(), ...(broker ? [broker.child] : []))
  const [callers, workers] = sides.map((side) => side.map((child) => new Calls<JobFunctions>(child, label)))
  await Promise.all([...callers, ...workers].map(({ ready }) => ready))

  const setup = {
    places: size.places,
    budgetBytes: size.budgetBytes,
    brokerPort: broker?.port ?? 0,
    certificate: createCertificate('worker'),
  }
  const ports: number[] = []
  for (const [i, worker] of workers.entries())
    ports.push(await worker.call('serve', system, { ...setup, name: `worker-${i}` }))
  for (const [i, caller] of callers.entries())
    await caller.call('connect', system, { ...setup, name: `caller-${i}` }, ports)

  return {
    ...entrant,
    callers,
    workers,
    async measure(work) {
      const before = sides.map(cpuOfAll)
      const startedAt = performance.now()
      const result = await work()
      const elapsedMs = performance.now() - startedAt
      const [callerMicroseconds, workerMicroseconds] = sides.map((side, i) => cpuOfAll(side) - before[i])
      return { result, elapsedMs, callerMicroseconds, workerMicroseconds }
    },
  }
}

/** The processes run until `use` has settled. */
export async function withFleets<Value>(
  entrants: readonly Entrant<SystemName>[],
  size: FleetSize,
  use: (fleets: Fleet[]) => Promise<Value>,
): Promise<Value> {
  const children: ChildProcess[] = []
  try {
    const fleets: Fleet[] = []
    for (const entrant of entrants) fleets.push(await startFleet(entrant, size, children))
    return await use(fleets)
  } finally {
    await Promise.all(children.map(kill))
  }
}
