import type { ClusterOptions } from 'folkmoot'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { quantile, spreadOf } from '../../test/support/report/statistics.ts'
import { fanOut } from '../messaging/fan-out.ts'
import {
  FLOOD_MESSAGE_BYTES,
  PENDING_REQUESTS,
  pingsInFlood,
  rejectionAfterKill,
} from '../messaging/faults.ts'

const ENCRYPTIONS: readonly [string, ClusterOptions][] = [
  ['without keys', {}],
  ['with keys', { encryptionKeys: [Buffer.alloc(32, 9).toString('base64')] }],
]

async function kills(isQuick: boolean): Promise<Table> {
  const rows: Table['rows'] = []
  for (const [links, keys] of ENCRYPTIONS) {
    const times: number[] = []
    for (let round = 0; round < (isQuick ? 1 : 5); round++) times.push(await rejectionAfterKill(keys))
    rows.push({ links, 'rejected after, ms': spreadOf(times) })
  }
  const note = `From SIGKILL until the last of ${PENDING_REQUESTS} pending requests has rejected.`
  return { title: 'A killed receiver', rows, note }
}

async function floods(isQuick: boolean): Promise<Table> {
  const rows: Table['rows'] = []
  for (const [links, keys] of ENCRYPTIONS) {
    const pings = await pingsInFlood(keys, isQuick ? 1_000 : 4_000)
    rows.push({
      links,
      'flood, MB/s': pings.megabytesPerSecond,
      'p50 at rest, ms': quantile(pings.atRest, 0.5),
      'p50 in the flood, ms': quantile(pings.inFlood, 0.5),
      'p99 at rest, ms': quantile(pings.atRest, 0.99),
      'p99 in the flood, ms': quantile(pings.inFlood, 0.99),
      'lost pings': pings.inFlood.filter((rtt) => !Number.isFinite(rtt)).length,
      'false failures': pings.failures,
    })
  }
  const note = `Round trips of \`ping()\` to a member while a third one publishes messages of ${FLOOD_MESSAGE_BYTES / 1_000} kB to it as fast as it can.`
  return { title: 'Pings during a flood', rows, note }
}

async function largeClusters(isQuick: boolean): Promise<Table> {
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
  return { title: 'Publishing in a large cluster', rows, note }
}

export async function run(context: Context): Promise<SectionResult> {
  const tables: Table[] = []
  for (const measure of [kills, floods, largeClusters]) {
    context.log(`${measure.name}`)
    tables.push(await measure(context.size === 'quick'))
  }
  return {
    title: 'Links under faults and at scale',
    method: 'Real processes on loopback, except for the large clusters, which are simulated.',
    tables,
    plots: [],
  }
}
