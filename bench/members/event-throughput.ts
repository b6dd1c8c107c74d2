/**
 * One process of a cluster sends a stream of user events:
 * `node event-throughput.js own|shared ORDER` prints the result.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { waitUntilSteady } from '../../test/support/measured/measured-member.ts'
import { MemberHost } from '../../test/support/processes/member-host.ts'
import { runInOwnNetwork, trafficSoFar } from '../../test/support/processes/own-network.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { quantile } from '../../test/support/report/statistics.ts'

export type Rate = number | 'loop'

export interface StreamOrder {
  /** The URL of the build to run. */
  library: string
  processes: number
  rates: readonly Rate[]
  durationMs: number
}

export interface Stream {
  rate: Rate
  sentPerSecond: number
  deliveredShare: number
  medianMs: number
  p99Ms: number
  /** For each event, summed over all processes. */
  bytes: number
  datagrams: number
  cpuMicros: number
}

/** V8 is still compiling after 6,000 events. */
const WARM_UP = { rate: 'loop', durationMs: 6_000 } as const
const SELF = fileURLToPath(import.meta.url)

export async function eventStreams(order: StreamOrder): Promise<Stream[]> {
  return JSON.parse(await runInOwnNetwork(SELF, [JSON.stringify(order)]))
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)

async function measure(hosts: readonly MemberHost[], rate: Rate, durationMs: number): Promise<Stream> {
  const cpu = () => sum(hosts.map(({ pid }) => cpuOf(pid)))
  const [trafficBefore, cpuBefore] = [trafficSoFar(), cpu()]
  const sent = await hosts[0].call('sendTimedEvents', 'web-0', rate, durationMs)
  await waitUntilSteady(async () => {
    const counts = await Promise.all(hosts.map((host, i) => host.call('eventCounts', `web-${i}`)))
    return sum(counts.map(({ received }) => received))
  })
  const [traffic, cpuAfter] = [trafficSoFar(), cpu()]
  const [, ...received] = await Promise.all(hosts.map((host, i) => host.call('takeLatencies', `web-${i}`)))
  const latencies = received.flat()
  return {
    rate,
    sentPerSecond: (1_000 * sent) / durationMs,
    deliveredShare: latencies.length / (sent * received.length),
    medianMs: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99),
    bytes: (traffic.bytes - trafficBefore.bytes) / sent,
    datagrams: (traffic.datagrams - trafficBefore.datagrams) / sent,
    cpuMicros: (cpuAfter - cpuBefore) / sent,
  }
}

async function run({ library, processes, rates, durationMs }: StreamOrder): Promise<Stream[]> {
  const hosts: MemberHost[] = []
  let seed: string | undefined
  for (let i = 0; i < processes; i++) {
    const host = await MemberHost.start(() => undefined, '', [], library)
    const address = await host.call('start', { nodeName: `web-${i}`, bind: '127.0.0.1:0' }, 'errors')
    if (seed !== undefined) await host.call('join', `web-${i}`, [seed])
    seed ??= address
    await host.call('takeLatencies', `web-${i}`)
    hosts.push(host)
  }
  for (const [i, host] of hosts.entries())
    while ((await host.call('memberCount', `web-${i}`)) < processes) await sleep(100)
  await measure(hosts, WARM_UP.rate, WARM_UP.durationMs)
  const streams: Stream[] = []
  for (const rate of rates) streams.push(await measure(hosts, rate, durationMs))
  return streams
}

const [, script, , order] = process.argv
if (script === SELF) {
  console.log(JSON.stringify(await run(JSON.parse(order))))
  process.exit(0)
}
