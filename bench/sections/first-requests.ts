/** The first seconds of one new process or of a whole new service, with and without prepared connections. */
import { brokerVersion, isBroker } from '../../test/support/processes/brokers.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { quantile, spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { CLIENTS, type SystemName } from '../messaging/clients/all.ts'
import { type Arrival, DEPLOYED_SYSTEMS, Deployment } from '../messaging/deployment.ts'
import { type Sample, START_MS, sample } from '../messaging/samples.ts'
import { LOOPBACK, System } from '../messaging/system.ts'
import type { TimedRequest } from '../messaging/traffic.ts'
import { SERVICE_REQUESTS_PER_SECOND, WORKLOADS } from '../messaging/workloads.ts'
import { type Entrant, entrantsOf, Schedule } from '../schedule.ts'

const WORKLOAD = WORKLOADS.service
/** The requests from a new process to each other one before it takes work. */
const PREPARING_REQUESTS = 100
const NEWCOMER_STARTS = { 'newcomer-prepared': PREPARING_REQUESTS, 'newcomer-unprepared': 0 }
const SERVICE_STARTS = { prepared: PREPARING_REQUESTS, unprepared: 0 }
const NEWCOMER_PLANS = {
  full: {
    rounds: 5,
    perSecond: SERVICE_REQUESTS_PER_SECOND.moderate,
    warmUpRounds: 15,
    windowsMs: [1_000, 5_000],
  },
  quick: { rounds: 1, perSecond: 100, warmUpRounds: 0, windowsMs: [1_000] },
}
/** The traffic outlasts the longest window, so that collecting the results delays no measured request. */
const OVERRUN_MS = 200
const WARM_UP_TURN_MS = 1_000

interface Row extends Entrant<SystemName> {
  readonly title: string
  readonly requests: number
}

type Measured<Sample> = Row & { readonly samples: Sample[] }

function rowsOf(
  starts: Record<string, number>,
  supported: readonly SystemName[],
  { rows, systems, withRelease, twice }: Context,
): Row[] {
  const chosen = systems ?? ['Folkmoot+keys', 'Redis+TLS', ...(withRelease ? ['previous+keys'] : [])]
  const names = supported.filter(
    (name) => chosen.includes(name) && (!isBroker(name) || brokerVersion(name) !== undefined),
  )
  return Object.entries(starts)
    .filter(([start]) => rows?.includes(start) ?? true)
    .flatMap(([start, requests]) =>
      entrantsOf(names, twice).map((one) => ({ ...one, title: `${one.label}, ${start}`, requests })),
    )
}

function latenciesBetween(requests: readonly TimedRequest[], fromMs: number, toMs: number): number[] {
  return requests.filter(({ dueAt }) => dueAt >= fromMs && dueAt < toMs).map(({ latencyMs }) => latencyMs)
}

function windowTable(rows: readonly Measured<Arrival>[], windowMs: number, perSecond: number): Table {
  const cells = rows.map(({ title, samples }) => {
    const latenciesOf = (...kinds: (keyof Arrival['requests'])[]) =>
      samples.map(({ requests }) => kinds.flatMap((kind) => latenciesBetween(requests[kind], 0, windowMs)))
    const cellOf = (rounds: number[][], share: number) => spreadOf(rounds.map((one) => quantile(one, share)))
    const own = latenciesOf('sent', 'received')
    return {
      system: title,
      'its requests': spreadOf(own.map(({ length }) => length)),
      'its median, ms': cellOf(own, 0.5),
      'its 99%, ms': cellOf(own, 0.99),
      'sent 99%, ms': cellOf(latenciesOf('sent'), 0.99),
      'received 99%, ms': cellOf(latenciesOf('received'), 0.99),
      'all 99%, ms': cellOf(latenciesOf('sent', 'received', 'amongWarm'), 0.99),
    }
  })
  return {
    title: `The first ${windowMs / 1_000} s of a new process among warm ones`,
    rows: cells,
    note: `Four warm processes and the new one call each other ${perSecond.toLocaleString('en')} times a second, with JSON and an async handler. The requests of the new process are those that it sends or receives. Each request is timed from the moment at which it was due.`,
  }
}

function startTable(rows: readonly Measured<Arrival>[]): Table {
  const p99Of = ({ requests, startMs }: Arrival) =>
    quantile(latenciesBetween(requests.amongWarm, -startMs, 0), 0.99)
  return {
    title: 'Until the new process takes work',
    rows: rows.map(({ title, samples }) => ({
      system: title,
      'start, ms': spreadOf(valuesOf(samples, 'startMs')),
      '99% among the warm ones, ms': spreadOf(samples.map(p99Of)),
    })),
    note: `The start includes Node.js, the library, the join or both connections to Redis, and the preparation, whose requests are empty. Each of ${rows[0].samples.length} rounds has a new process, and the same warm ones.`,
  }
}

async function measureNewcomers(context: Context): Promise<Table[]> {
  const rows = rowsOf(NEWCOMER_STARTS, DEPLOYED_SYSTEMS, context)
  if (rows.length === 0) return []
  const plan = NEWCOMER_PLANS[context.size]
  const rounds = context.tries ?? plan.rounds
  const durationMs = Math.max(...plan.windowsMs) + OVERRUN_MS
  const entrants = rows
    .filter(({ requests }) => requests === rows[0].requests)
    .map(({ system, label }) => ({ label, deployment: new Deployment(system, plan.perSecond) }))
  try {
    await Promise.all(entrants.map(({ deployment }) => deployment.connect()))
    await new Schedule(entrants).run(plan.warmUpRounds, ({ deployment }) =>
      deployment.warmUp(WARM_UP_TURN_MS),
    )
    const schedule = new Schedule(
      rows.flatMap((row) =>
        entrants.filter(({ label }) => label === row.label).map((one) => ({ ...row, ...one })),
      ),
    )
    const measured = await schedule.run(
      rounds,
      ({ deployment, requests }) => deployment.measureArrival(requests, durationMs),
      (line) => context.log(`one new process, ${line}`),
    )
    return [
      ...plan.windowsMs.map((windowMs) => windowTable(measured, windowMs, plan.perSecond)),
      startTable(measured),
    ]
  } finally {
    await Promise.all(entrants.map(({ deployment }) => deployment.stop()))
  }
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

async function measureNewServices(context: Context): Promise<Table[]> {
  const rows = rowsOf(SERVICE_STARTS, WORKLOAD.systems, context)
  if (rows.length === 0) return []
  const rounds = context.tries ?? (context.size === 'quick' ? 1 : 3)
  const durationMs = context.size === 'quick' ? WORKLOAD.sampleMs : START_MS
  const measured = await new Schedule(rows).run(
    rounds,
    (row) => firstSample(row, durationMs),
    (line) => context.log(`five new processes, ${line}`),
  )
  const inMs = (samples: Sample[], key: keyof Sample) =>
    spreadOf(valuesOf(samples, key).map((value) => value / 1_000))
  const cells = measured.map(({ title, samples }) => ({
    system: title,
    'median, ms': inMs(samples, 'medianMicroseconds'),
    '99%, ms': inMs(samples, 'p99Microseconds'),
    'CPU, µs': spreadOf(valuesOf(samples, 'cpuMicroseconds')),
  }))
  const note = `${WORKLOAD.title}. In each of ${rounds} rounds, all five are new. Without preparation, the first request opens the connection that carries it. CPU is the time of all processes, including the broker, for one request.`
  return [{ title: `The first ${durationMs / 1_000} s of a service`, rows: cells, note }]
}

export async function run(context: Context): Promise<SectionResult> {
  checkNames('--rows', context.rows, { ...NEWCOMER_STARTS, ...SERVICE_STARTS })
  checkNames('--systems', context.systems, CLIENTS)
  const result: SectionResult = {
    title: 'The first seconds of new processes',
    method: `A prepared process has sent ${PREPARING_REQUESTS} requests to each other one, one after another, and has received as many. A prepared newcomer calls warmUp() instead, if its system has that. An unprepared one has only joined or subscribed.`,
    tables: await measureNewcomers(context),
    plots: [],
  }
  context.keep?.(result)
  return { ...result, tables: [...result.tables, ...(await measureNewServices(context))] }
}
