/** `request()` and `publish()` beside NATS, Redis, HTTP, and bare TCP and TLS as the limits. */

import { type BrokerName, brokerVersion, isBroker } from '../../test/support/processes/brokers.ts'
import { PREVIOUS_RELEASE } from '../../test/support/released.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { ratios, spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { CLIENTS, isRelease, type SystemName } from '../messaging/clients/all.ts'
import { canDelay } from '../messaging/long-path.ts'
import { measure, measureStart, type Sample, type Samples, START_MS } from '../messaging/samples.ts'
import { WORKLOADS, type Workload } from '../messaging/workloads.ts'
import { againLabel, entrantsOf } from '../schedule.ts'

const HEADINGS: Readonly<Record<keyof Sample, string>> = {
  perSecond: 'per second',
  medianMicroseconds: 'median, µs',
  p99Microseconds: '99%, µs',
  cpuMicroseconds: 'CPU, µs',
  senderMicroseconds: 'first process, µs',
}

const PAIRS: readonly (readonly [SystemName, SystemName])[] = [
  ['Folkmoot', 'Redis'],
  ['Folkmoot+keys', 'Redis+TLS'],
  ['Folkmoot', 'previous'],
  ['Folkmoot+keys', 'previous+keys'],
]

function tableOf(title: string, samples: Samples): Table {
  const cpuOf = (own: readonly Sample[]) => valuesOf(own, 'cpuMicroseconds')
  const rows = [...samples].map(([system, own]) => ({
    system,
    [HEADINGS.perSecond]: spreadOf(valuesOf(own, 'perSecond')),
    ...(!Number.isNaN(own[0].medianMicroseconds) && {
      [HEADINGS.medianMicroseconds]: spreadOf(valuesOf(own, 'medianMicroseconds')),
      [HEADINGS.p99Microseconds]: spreadOf(valuesOf(own, 'p99Microseconds')),
    }),
    [HEADINGS.cpuMicroseconds]: spreadOf(cpuOf(own)),
    [HEADINGS.senderMicroseconds]: spreadOf(valuesOf(own, 'senderMicroseconds')),
  }))
  const note = 'CPU is the time of all processes, including the broker, for one operation.'
  return { title, rows, note }
}

/** The ratios of the samples of each round, which ran one after the other. */
function ratioTables(title: string, samples: Samples): Table[] {
  const [first] = samples.keys()
  const pairs = [
    ...PAIRS,
    ...PAIRS.map(([ours, theirs]) => [againLabel(ours), theirs]),
    [first, againLabel(first)],
  ]
  const rows = pairs
    .filter((pair) => pair.every((name) => samples.has(name)))
    .map(([ours, theirs]) => {
      const ratioOf = (value: keyof Sample) =>
        ratios(valuesOf(samples.get(ours) ?? [], value), valuesOf(samples.get(theirs) ?? [], value))
      return {
        systems: `${ours} / ${theirs}`,
        rate: ratioOf('perSecond'),
        median: ratioOf('medianMicroseconds'),
        '99%': ratioOf('p99Microseconds'),
        CPU: ratioOf('cpuMicroseconds'),
        'first process': ratioOf('senderMicroseconds'),
      }
    })
  return rows.length === 0 ? [] : [{ title: `${title}: ratios`, rows, note: '' }]
}

/** At a fixed rate the systems differ in their latency, and otherwise in their rate. */
function summaryOf({ title, isPaced }: Workload, samples: Samples): Table['rows'][number] {
  const value = isPaced ? 'medianMicroseconds' : 'perSecond'
  return {
    measurement: `${title[0].toLowerCase()}${title.slice(1)}, ${HEADINGS[value]}`,
    ...Object.fromEntries([...samples].map(([system, own]) => [system, spreadOf(valuesOf(own, value))])),
  }
}

export async function run({
  size,
  tries,
  withRelease,
  twice,
  systems,
  log,
  keep,
  rows,
}: Context): Promise<SectionResult> {
  checkNames('--rows', rows, WORKLOADS)
  checkNames('--systems', systems, CLIENTS)
  const rounds = tries ?? (size === 'quick' ? 1 : 9)
  const isChosen = (name: SystemName) =>
    (systems?.includes(name) ?? (withRelease === true || !isRelease(name))) &&
    (!isBroker(name) || brokerVersion(name) !== undefined)
  const tables: Table[] = []
  const summary: Table['rows'] = []
  const version = (name: BrokerName) => brokerVersion(name) ?? '(not installed)'
  const result = {
    title: 'Requests and published messages',
    method: `Node.js processes with about 440 bytes of JSON or 100 bytes of binary payload, unless stated. The peers are nats-server ${version('NATS')} with one inbox, redis-server ${version('Redis')} with node-redis, and \`node:http\` with undici's \`dispatch()\` and pipelining. \`previous\` is ${process.env.BASELINE ?? PREVIOUS_RELEASE}. The systems take turns in a rotating order, first to warm up and then for ${rounds} rounds. Each warms up for 30 s at a fixed rate, and otherwise for about 3 s.`,
    tables,
    plots: [],
    summary,
  }
  for (const [row, workload] of Object.entries<Workload>(WORKLOADS)) {
    const names = workload.systems.filter(isChosen)
    if (rows?.includes(row) === false || names.length === 0) continue
    if (workload.path !== undefined && !canDelay()) {
      log(`skipped ${row}; to run it, install iproute2 and a C compiler, and run as root`)
      continue
    }
    log(row)
    const entrants = entrantsOf(names, twice)
    if (workload.isPaced && size === 'full')
      tables.push(
        tableOf(`${workload.title}: the first ${START_MS / 1_000} s`, await measureStart(workload, entrants)),
      )
    const samples = await measure(workload, entrants, rounds, size === 'quick' ? 'cold' : 'warm')
    tables.push(tableOf(workload.title, samples), ...ratioTables(workload.title, samples))
    summary.push(summaryOf(workload, samples))
    keep?.(result)
  }
  return result
}
