/** The first seconds of new services, with and without a step that prepares their connections. */
import { brokerVersion, isBroker } from '../../test/harness/processes/brokers.ts'
import {
  aim,
  type Context,
  type Result,
  type Section,
  unmeasuredAim,
} from '../../test/harness/report/report.ts'
import { formatCell, ratios, spreadOf, valuesOf } from '../../test/harness/report/statistics.ts'
import { CLIENTS, type SystemName } from '../messaging/clients/all.ts'
import { type Sample, START_MS, sample } from '../messaging/samples.ts'
import { LOOPBACK, System } from '../messaging/system.ts'
import { WORKLOADS } from '../messaging/workloads.ts'
import { checkNames } from './messaging.ts'

const WORKLOAD = WORKLOADS.service
/** The requests from each process to each other one before the clock starts. */
const STARTS = { prepared: 100, unprepared: 0 } as const
const PAIRS = [
  ['links+keys', 'Redis+TLS'],
  ['links', 'Redis'],
] as const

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

function aimsOf(rows: readonly Row[]): Result['aims'] {
  const tailOf = (name: SystemName) =>
    valuesOf(
      rows.find(({ start, system }) => start === 'prepared' && system === name)?.samples ?? [],
      'p99Microseconds',
    )
  return PAIRS.filter(([ours]) => tailOf(ours).length > 0).map(([ours, theirs]) => {
    const text = `prepared, 99% latency: ${ours} at most that of ${theirs}`
    if (tailOf(theirs).length === 0) return unmeasuredAim(text, 'a system was left out')
    const ratio = ratios(tailOf(ours), tailOf(theirs))
    return aim(text, `${formatCell(ratio)} times`, ratio.median <= 1)
  })
}

async function run({ size, tries, withRelease, rows: starts, systems, log }: Context): Promise<Result> {
  checkNames('--rows', starts, STARTS)
  checkNames('--systems', systems, CLIENTS)
  const rounds = tries ?? (size === 'quick' ? 1 : 3)
  const durationMs = size === 'quick' ? WORKLOAD.sampleMs : START_MS
  const chosen = systems ?? [...PAIRS[0], ...(withRelease ? ['release+keys'] : [])]
  const names = WORKLOAD.systems.filter(
    (name) => chosen.includes(name) && (!isBroker(name) || brokerVersion(name) !== undefined),
  )
  const rows = Object.entries(STARTS)
    .filter(([start]) => starts?.includes(start) ?? true)
    .flatMap(([start, requests]) => names.map((system): Row => ({ start, system, requests, samples: [] })))
  for (let round = 1; round <= rounds; round++) {
    log(`first-requests: round ${round} of ${rounds}`)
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
    name: 'first-requests',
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
    aims: aimsOf(rows),
  }
}

export const firstRequests: Section = { name: 'first-requests', run }
