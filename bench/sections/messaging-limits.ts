/** Links under a kill, in a flood and in large clusters, and their cost for a member that uses none. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { ClusterOptions } from 'folkmoot'
import { BUNDLE } from '../../test/harness/processes/member-host.ts'
import { releasedLibrary } from '../../test/harness/released.ts'
import {
  type Aim,
  aim,
  type Context,
  type Result,
  type Section,
  type Table,
} from '../../test/harness/report/report.ts'
import { formatNumber, quantile, spreadOf, valuesOf } from '../../test/harness/report/statistics.ts'
import { fanOut } from '../messaging/fan-out.ts'
import {
  FLOOD_MESSAGE_BYTES,
  PENDING_REQUESTS,
  pingsInFlood,
  rejectionAfterKill,
} from '../messaging/faults.ts'
import type { ProcessCost } from '../pools/cost-program.ts'

const ENCRYPTIONS: readonly [string, ClusterOptions][] = [
  ['without keys', {}],
  ['with keys', { encryptionKeys: [Buffer.alloc(32, 9).toString('base64')] }],
]
const MAX_REJECTION_MS = 100
const COST_PROGRAM = fileURLToPath(new URL('../pools/cost-program.js', import.meta.url))

interface Part {
  table: Table
  aims: Aim[]
}

async function kills(isQuick: boolean): Promise<Part> {
  const rows: Table['rows'] = []
  let slowest = 0
  for (const [links, keys] of ENCRYPTIONS) {
    const times: number[] = []
    for (let round = 0; round < (isQuick ? 1 : 5); round++) times.push(await rejectionAfterKill(keys))
    rows.push({ links, 'rejected after, ms': spreadOf(times) })
    slowest = Math.max(slowest, ...times)
  }
  const note = `From SIGKILL until the last of ${PENDING_REQUESTS} pending requests has rejected.`
  const text = `a killed receiver rejects pending requests within ${MAX_REJECTION_MS} ms`
  return {
    table: { title: 'A killed receiver', rows, note },
    aims: [aim(text, `at most ${formatNumber(slowest)} ms`, slowest <= MAX_REJECTION_MS)],
  }
}

async function floods(isQuick: boolean): Promise<Part> {
  const rows: Table['rows'] = []
  let [failures, lost] = [0, 0]
  for (const [links, keys] of ENCRYPTIONS) {
    const pings = await pingsInFlood(keys, isQuick ? 1_000 : 4_000)
    rows.push({
      links,
      'flood, MB/s': pings.megabytesPerSecond,
      'p50 at rest, ms': quantile(pings.atRest, 0.5),
      'p50 in the flood, ms': quantile(pings.inFlood, 0.5),
      'p99 at rest, ms': quantile(pings.atRest, 0.99),
      'p99 in the flood, ms': quantile(pings.inFlood, 0.99),
    })
    failures += pings.failures
    lost += pings.inFlood.filter((rtt) => !Number.isFinite(rtt)).length
  }
  const note = `Round trips of \`ping()\` to a member while a third one publishes messages of ${FLOOD_MESSAGE_BYTES / 1_000} kB to it as fast as it can.`
  return {
    table: { title: 'Pings during a flood', rows, note },
    aims: [
      aim('a flood causes no false positive', `${failures} failures, ${lost} lost pings`, failures === 0),
    ],
  }
}

async function unused(isQuick: boolean): Promise<Part> {
  const lastRelease = releasedLibrary('0.3.0')
  const versions = [
    { version: 'last release, without links', library: lastRelease },
    { version: 'this version', library: BUNDLE },
  ].map((version) => ({ ...version, costs: [] as ProcessCost[] }))
  for (let round = 0; round < (isQuick ? 1 : 5); round++) {
    for (const { library, costs } of versions) {
      const env = { ...process.env, FOLKMOOT_LIBRARY: library }
      const { stdout } = await promisify(execFile)(process.execPath, [COST_PROGRAM, 'per-actor'], { env })
      costs.push(JSON.parse(stdout))
    }
  }
  const rows = versions.map(({ version, costs }) => ({
    version,
    'resident, MiB': spreadOf(costs.map(({ memory }) => memory / 2 ** 20)),
    'CPU to start, ms': spreadOf(valuesOf(costs, 'cpu')),
    'ready after, ms': spreadOf(valuesOf(costs, 'ready')),
  }))
  const note = 'The whole process. The difference includes all other changes since that release.'
  return { table: { title: 'A member that uses no links', rows, note }, aims: [] }
}

async function largeClusters(isQuick: boolean): Promise<Part> {
  const [large, dense] = isQuick ? [100, 20] : [1_000, 100]
  const rows: Table['rows'] = []
  for (const [members, publishers] of [
    [large, 1],
    [dense, dense],
  ]) {
    const { sockets, first, second } = await fanOut(members, publishers)
    for (const [message, round] of Object.entries({ first, second })) {
      rows.push({
        members,
        publishers,
        message,
        'sockets of one member': sockets,
        'CPU of all members, ms': round.cpuMs,
        'longest task, ms': round.longestTaskMs,
        'delivered after, virtual ms': round.deliveredAfterMs,
      })
    }
  }
  const note =
    'Simulated members with keys, which all subscribe. The first message opens the links. The longest task is that of any member, and includes garbage collection for the whole simulation.'
  return { table: { title: 'Publishing in a large cluster', rows, note }, aims: [] }
}

async function run(context: Context): Promise<Result> {
  const parts: Part[] = []
  for (const measure of [kills, floods, unused, largeClusters]) {
    context.log(`messaging-limits: ${measure.name}`)
    parts.push(await measure(context.size === 'quick'))
  }
  return {
    name: 'messaging-limits',
    title: 'Links under faults and at scale',
    method: 'Real processes on loopback, except for the large clusters, which are simulated.',
    tables: parts.map(({ table }) => table),
    plots: [],
    aims: parts.flatMap(({ aims }) => aims),
  }
}

export const messagingLimits: Section = { name: 'messaging-limits', run }
