/**
 * `request()` and `publish()` beside NATS, Redis and HTTP. The systems take turns on each workload,
 * so that other work on the machine affects all of them.
 */
import {
  type Aim,
  aim,
  type Context,
  type Result,
  type Section,
  type Spread,
  type Table,
  unmeasuredAim,
} from '../../test/harness/report/report.ts'
import { formatCell, ratios, spreadOf, valuesOf } from '../../test/harness/report/statistics.ts'
import { type BrokerName, brokerVersion, isBroker } from '../messaging/brokers.ts'
import type { SystemName } from '../messaging/clients.ts'
import { type Sample, System } from '../messaging/system.ts'

const SYSTEMS: readonly SystemName[] = ['links', 'links with keys', 'NATS', 'Redis', 'HTTP']
const SMALL_BYTES = 100
const LARGE_BYTES = 1_000_000
const WARM_UP_MS = 1_000
const SAMPLE_MS = 600

interface Workload {
  title: string
  /** The value that the workload is about, and its column heading. */
  value: keyof Sample
  heading: string
  /** Undefined if the system has no such operation. */
  run(system: System, durationMs: number): Promise<Sample> | undefined
}

const CONCURRENT: Workload = {
  title: '64 requests in flight',
  value: 'perSecond',
  heading: 'requests/s',
  run: (system, durationMs) => system.request(SMALL_BYTES, 64, durationMs),
}
const SINGLE: Workload = {
  title: 'One request at a time',
  value: 'medianMicroseconds',
  heading: 'median latency, µs',
  run: (system, durationMs) => system.request(SMALL_BYTES, 1, durationMs),
}
const LARGE: Workload = {
  title: 'Requests of 1 MB, 4 in flight',
  value: 'perSecond',
  heading: 'MB/s',
  run: (system, durationMs) => system.request(LARGE_BYTES, 4, durationMs),
}
const PUBLISHED: Workload = {
  title: 'Published messages, two subscribers',
  value: 'perSecond',
  heading: 'messages/s',
  run: (system, durationMs) => (system.name === 'HTTP' ? undefined : system.publish(SMALL_BYTES, durationMs)),
}
const WORKLOADS = [CONCURRENT, SINGLE, LARGE, PUBLISHED]

/** The ratio of `ours` to `theirs`: at most `ratio` for a latency, at least `ratio` for a rate. */
const AIMS: readonly [workload: Workload, ours: SystemName, theirs: SystemName, ratio: number][] = [
  [SINGLE, 'links', 'NATS', 0.4],
  [SINGLE, 'links with keys', 'NATS', 0.6],
  [CONCURRENT, 'links', 'NATS', 4],
  [PUBLISHED, 'links', 'NATS', 1.5],
  [PUBLISHED, 'links', 'Redis', 6],
  [LARGE, 'links', 'NATS', 2.2],
  [LARGE, 'links with keys', 'NATS', 1.5],
]

type Samples = Map<SystemName, Sample[]>

async function measure(workload: Workload, systems: readonly System[], rounds: number): Promise<Samples> {
  const samples: Samples = new Map()
  for (const system of systems) await workload.run(system, WARM_UP_MS)
  for (let round = 0; round < rounds; round++) {
    for (const system of systems) {
      const sample = await workload.run(system, SAMPLE_MS)
      if (sample !== undefined) samples.set(system.name, [...(samples.get(system.name) ?? []), sample])
    }
  }
  return samples
}

function ratioOf(samples: Samples, value: keyof Sample, ours: SystemName, theirs: SystemName): Spread | '' {
  const [one, other] = [samples.get(ours), samples.get(theirs)]
  return one && other ? ratios(valuesOf(one, value), valuesOf(other, value)) : ''
}

function tableOf({ title, value, heading }: Workload, samples: Samples): Table {
  return {
    title,
    rows: [...samples].map(([system, own]) => ({
      system,
      [heading]: spreadOf(valuesOf(own, value)),
      'ratio to NATS': ratioOf(samples, value, system, 'NATS'),
      'CPU, µs': spreadOf(valuesOf(own, 'cpuMicroseconds')),
      'CPU ratio to NATS': ratioOf(samples, 'cpuMicroseconds', system, 'NATS'),
    })),
    note: 'CPU is the time of all processes, including the broker, for one request or published message.',
  }
}

function aimsOf(workload: Workload, samples: Samples): Aim[] {
  const isLatency = workload.value === 'medianMicroseconds'
  return AIMS.filter(([one]) => one === workload).map(([, ours, theirs, wanted]) => {
    const text = `${workload.title}, ${workload.heading}: ${ours} at ${isLatency ? 'most' : 'least'} ${wanted} times ${theirs}`
    const ratio = ratioOf(samples, workload.value, ours, theirs)
    if (ratio === '') return unmeasuredAim(text, `${theirs} is not installed`)
    return aim(
      text,
      `${formatCell(ratio)} times`,
      isLatency ? ratio.median <= wanted : ratio.median >= wanted,
    )
  })
}

async function run(context: Context): Promise<Result> {
  const rounds = context.tries ?? (context.size === 'quick' ? 1 : 5)
  const installed = SYSTEMS.filter((name) => !isBroker(name) || brokerVersion(name) !== undefined)
  const systems = installed.map((name) => new System(name))
  const tables: Table[] = []
  const aims: Aim[] = []
  try {
    await Promise.all(systems.map((system) => system.start()))
    for (const workload of WORKLOADS) {
      context.log(`messaging: ${workload.title}`)
      const samples = await measure(workload, systems, rounds)
      tables.push(tableOf(workload, samples))
      aims.push(...aimsOf(workload, samples))
    }
  } finally {
    await Promise.all(systems.map((system) => system.stop()))
  }
  const version = (name: BrokerName) => brokerVersion(name) ?? '(not installed)'
  return {
    name: 'messaging',
    title: 'Requests and published messages',
    method: `Three Node.js processes on loopback, with payloads and responses of ${SMALL_BYTES} bytes unless stated. The other systems are unencrypted: nats-server ${version('NATS')} with its official client, redis-server ${version('Redis')} with ioredis, and \`node:http\` with undici. They take turns for ${rounds} rounds of ${SAMPLE_MS} ms.`,
    tables,
    plots: [],
    aims,
  }
}

export const messaging: Section = { name: 'messaging', run }
