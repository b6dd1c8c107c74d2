/** `request()` and `publish()` beside NATS, Redis, HTTP, and bare TCP and TLS as the limits. */

import { type BrokerName, brokerVersion, isBroker } from '../../test/harness/processes/brokers.ts'
import { PREVIOUS_RELEASE } from '../../test/harness/released.ts'
import {
  type Aim,
  aim,
  type Context,
  type Result,
  type Section,
  type Table,
  unmeasuredAim,
} from '../../test/harness/report/report.ts'
import { formatCell, ratios, spreadOf, valuesOf } from '../../test/harness/report/statistics.ts'
import { CLIENTS, isRelease, type SystemName } from '../messaging/clients/all.ts'
import { canDelay } from '../messaging/long-path.ts'
import { measure, type Sample, type Samples, START_MS } from '../messaging/samples.ts'
import { WORKLOADS, type Workload, type WorkloadName } from '../messaging/workloads.ts'

const HEADINGS: Readonly<Record<keyof Sample, string>> = {
  perSecond: 'per second',
  medianMicroseconds: 'median, µs',
  p99Microseconds: '99%, µs',
  cpuMicroseconds: 'CPU, µs',
  senderMicroseconds: 'first process, µs',
}
const PEERS: readonly SystemName[] = ['NATS', 'Redis', 'HTTP']

/** The ratio of `ours` to the best of `theirs`: at least `ratio` for a rate, otherwise at most. */
type Target = [
  row: WorkloadName,
  value: keyof Sample,
  ours: SystemName,
  theirs: readonly SystemName[],
  ratio: number,
]

const TARGETS: readonly Target[] = [
  ...(['service', 'service-payload'] as const).flatMap((row): Target[] => [
    [row, 'medianMicroseconds', 'links', ['Redis'], 0.6],
    [row, 'p99Microseconds', 'links', ['Redis'], 0.9],
    [row, 'cpuMicroseconds', 'links', ['Redis'], 0.8],
    [row, 'cpuMicroseconds', 'links+keys', ['release+keys'], 1],
    [row, 'medianMicroseconds', 'links+keys', ['Redis+TLS'], 0.5],
    [row, 'p99Microseconds', 'links+keys', ['Redis+TLS'], 0.8],
    [row, 'cpuMicroseconds', 'links+keys', ['Redis+TLS'], 0.85],
  ]),
  ...(['fan-out', 'fan-out-payload'] as const).flatMap((row): Target[] => [
    [row, 'cpuMicroseconds', 'links', ['Redis'], 1],
    [row, 'senderMicroseconds', 'links', ['Redis'], 1.5],
  ]),
  ['one', 'medianMicroseconds', 'links', ['HTTP'], 0.8],
  ['one', 'cpuMicroseconds', 'links+keys', ['TLS'], 1.7],
  ['json', 'perSecond', 'links', PEERS, 1.5],
  ['json-payload', 'perSecond', 'links', PEERS, 1.5],
  ['large', 'cpuMicroseconds', 'links', ['TCP'], 1.6],
  ['large', 'perSecond', 'links+keys', ['release+keys'], 1],
  ['far', 'perSecond', 'links', ['TCP'], 0.9],
  ['slow', 'medianMicroseconds', 'links', ['release'], 1.1],
  ['ping', 'cpuMicroseconds', 'links', ['release'], 1.1],
  ['event', 'cpuMicroseconds', 'links', ['release'], 1.1],
]

function tableOf(title: string, samples: Samples): Table {
  const [first] = samples.values()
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
    'CPU ratio': ratios(cpuOf(own), cpuOf(first)),
  }))
  const note = 'CPU is the time of all processes, including the broker, for one operation.'
  return { title, rows, note }
}

function aimOf([row, value, ours, theirs, wanted]: Target, samples: Samples): Aim {
  const isRate = value === 'perSecond'
  const text = `${row}, ${HEADINGS[value]}: ${ours} at ${isRate ? 'least' : 'most'} ${wanted} times ${theirs.join(' and ')}`
  const others = theirs.filter((name) => samples.has(name))
  if (!samples.has(ours) || others.length === 0) return unmeasuredAim(text, 'a system was left out')
  const measured = (name: SystemName) => valuesOf(samples.get(name) ?? [], value)
  const [{ name, ratio }] = others
    .map((name) => ({ name, ratio: ratios(measured(ours), measured(name)) }))
    .sort((a, b) => (a.ratio.median - b.ratio.median) * (isRate ? 1 : -1))
  return aim(
    text,
    `${formatCell(ratio)} times ${name}`,
    isRate ? ratio.median >= wanted : ratio.median <= wanted,
  )
}

export function checkNames(flag: string, names: readonly string[] | undefined, known: object): void {
  const unknown = names?.find((name) => !Object.hasOwn(known, name))
  if (unknown !== undefined) throw new Error(`${flag} has ${Object.keys(known).join(', ')}, not ${unknown}`)
}

async function run({ size, tries, withRelease, rows, systems, log }: Context): Promise<Result> {
  checkNames('--rows', rows, WORKLOADS)
  checkNames('--systems', systems, CLIENTS)
  const rounds = tries ?? (size === 'quick' ? 1 : 9)
  const isChosen = (name: SystemName) =>
    (systems?.includes(name) ?? (withRelease === true || !isRelease(name))) &&
    (!isBroker(name) || brokerVersion(name) !== undefined)
  const tables: Table[] = []
  const aims: Aim[] = []
  for (const [row, workload] of Object.entries<Workload>(WORKLOADS)) {
    const names = workload.systems.filter(isChosen)
    if (rows?.includes(row) === false || names.length === 0) continue
    if (workload.path !== undefined && !canDelay()) {
      aims.push(unmeasuredAim(row, 'needs root, ip, tc and a C compiler'))
      continue
    }
    log(`messaging: ${row}`)
    const { first, samples } = await measure(workload, names, rounds, size === 'quick' ? 'cold' : 'warm')
    if (first.size > 0) tables.push(tableOf(`${workload.title}: the first ${START_MS / 1_000} s`, first))
    tables.push(tableOf(workload.title, samples))
    aims.push(...TARGETS.filter(([one]) => one === row).map((target) => aimOf(target, samples)))
  }
  const version = (name: BrokerName) => brokerVersion(name) ?? '(not installed)'
  return {
    name: 'messaging',
    title: 'Requests and published messages',
    method: `Node.js processes with about 440 bytes of JSON or 100 bytes of binary payload, unless stated. The peers are nats-server ${version('NATS')} with one inbox, redis-server ${version('Redis')} with node-redis, and \`node:http\` with undici's \`dispatch()\` and pipelining. \`release\` is ${process.env.BASELINE ?? PREVIOUS_RELEASE}. Each system warms up for a fixed time: 30 s at a fixed rate, and otherwise about 3 s. Then they take turns for ${rounds} rounds.`,
    tables,
    plots: [],
    aims,
  }
}

export const messaging: Section = { name: 'messaging', run }
