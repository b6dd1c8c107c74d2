/** The first seconds of new services, with and without a step that prepares their connections. */
import { brokerVersion, isBroker } from '../../test/support/processes/brokers.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { CLIENTS, type SystemName } from '../messaging/clients/all.ts'
import { type Sample, START_MS, sample } from '../messaging/samples.ts'
import { LOOPBACK, System } from '../messaging/system.ts'
import { WORKLOADS } from '../messaging/workloads.ts'

const WORKLOAD = WORKLOADS.service
/** The requests from each process to each other one before the clock starts. */
const STARTS = { prepared: 100, unprepared: 0 } as const

interface Row {
  readonly start: string
  readonly system: SystemName
  readonly requests: number
  readonly samples: Sample[]
}

async function firstSample({ system: name, requests }: Row, durationMs: number): Promise<Sample> {
  const system = new System(name, Array(WORKLOAD.processes).fill(LOOPBACK))
  try {
    await system.connect(WORKLOAD.content)
    await Promise.all(system.processes.map((one) => one.call('prepare', requests)))
    return await sample(WORKLOAD, system, durationMs / WORKLOAD.sampleMs)
  } finally {
    await system.stop()
  }
}

export async function run({
  size,
  tries,
  withRelease,
  rows: starts,
  systems,
  log,
}: Context): Promise<SectionResult> {
  checkNames('--rows', starts, STARTS)
  checkNames('--systems', systems, CLIENTS)
  const rounds = tries ?? (size === 'quick' ? 1 : 3)
  const durationMs = size === 'quick' ? WORKLOAD.sampleMs : START_MS
  const chosen = systems ?? ['Folkmoot+keys', 'Redis+TLS', ...(withRelease ? ['previous+keys'] : [])]
  const names = WORKLOAD.systems.filter(
    (name) => chosen.includes(name) && (!isBroker(name) || brokerVersion(name) !== undefined),
  )
  const rows = Object.entries(STARTS)
    .filter(([start]) => starts?.includes(start) ?? true)
    .flatMap(([start, requests]) => names.map((system): Row => ({ start, system, requests, samples: [] })))
  for (let round = 1; round <= rounds; round++) {
    log(`round ${round} of ${rounds}`)
    for (const row of rows) row.samples.push(await firstSample(row, durationMs))
  }
  const inMs = (samples: Sample[], key: keyof Sample) =>
    spreadOf(valuesOf(samples, key).map((value) => value / 1_000))
  const title = `The first ${durationMs / 1_000} s of a service`
  const cells = rows.map(({ start, system, samples }) => ({
    system: `${system}, ${start}`,
    'median, ms': inMs(samples, 'medianMicroseconds'),
    '99%, ms': inMs(samples, 'p99Microseconds'),
    'CPU, µs': spreadOf(valuesOf(samples, 'cpuMicroseconds')),
  }))
  return {
    title,
    method: `${WORKLOAD.title}. Each of ${rounds} rounds has new processes. A prepared one has sent ${STARTS.prepared} requests to each other one, one after another. An unprepared one has joined or subscribed, and its first request opens the connection that carries it.`,
    tables: [
      {
        title,
        rows: cells,
        note: 'CPU is the time of all processes, including the broker, for one request.',
      },
    ],
    plots: [],
  }
}
