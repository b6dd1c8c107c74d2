/** The rows of the messaging benchmark. */
import { Peer } from '../load/process.ts'
import type { SystemName } from './clients/all.ts'
import { nameOf } from './clients/links.ts'
import type { Path } from './long-path.ts'
import type { Content } from './program.ts'
import type { System } from './system.ts'

export interface Work {
  operations: number
  latenciesMs?: number[]
}

export interface Workload {
  title: string
  systems: readonly SystemName[]
  processes: number
  content: Content
  /** The network between two processes. Loopback by default. */
  path?: Path
  sampleMs: number
  /** At a fixed rate V8 compiles for long, so the start is measured too, and the warm-up is longer. */
  isPaced?: boolean
  run(system: System, durationMs: number): Promise<Work>
}

export const SERVICE_PROCESSES = 5
/** Of all processes together. At the high rate, the latency on two cores is mostly the wait for a core. */
export const SERVICE_REQUESTS_PER_SECOND = { moderate: 2_000, high: 5_000 } as const

const SMALL_BYTES = 100
const LARGE_BYTES = 1_000_000
/** Both subscribers must receive a burst before the next starts, so that no broker drops a slow one. */
const BURST_MESSAGES = 10_000
const BURST_TIMEOUT_MS = 30_000
const BROADCASTS_PER_SECOND = 2_000

const PUBLISHERS = [
  'Folkmoot',
  'Folkmoot+keys',
  'previous',
  'previous+keys',
  'NATS',
  'Redis',
  'Redis+TLS',
  'TCP',
  'TLS',
] as const
const ALL = [...PUBLISHERS, 'HTTP'] as const
const PAIR = { systems: ALL, processes: 2, sampleMs: 500 }
const LONE_MEMBER = { systems: ['Folkmoot', 'previous'], processes: 1, content: 0, sampleMs: 500 } as const

const timed = (latenciesMs: number[]): Work => ({ operations: latenciesMs.length, latenciesMs })

function requests(inFlight: number): Workload['run'] {
  return async ({ processes: [sender] }, durationMs) =>
    timed(await sender.call('request', inFlight, durationMs))
}

async function publish({ processes: [sender, ...subscribers] }: System, durationMs: number): Promise<Work> {
  const endsAt = performance.now() + durationMs
  let operations = 0
  for (; performance.now() < endsAt; operations += BURST_MESSAGES) {
    await Promise.all([
      ...subscribers.map((one) => one.call('receive', BURST_MESSAGES, BURST_TIMEOUT_MS)),
      sender.call('publish', BURST_MESSAGES),
    ])
  }
  return { operations }
}

async function ping({ addresses: [address] }: System, durationMs: number): Promise<Work> {
  const peer = new Peer()
  try {
    const order = { ...address, node: nameOf(0), pace: { underWay: 1 }, seconds: durationMs / 1_000 }
    return { operations: (await peer.ping(order)).answered }
  } finally {
    peer.stop()
  }
}

function service(content: Content, perSecond: number): Workload {
  const perProcess = perSecond / SERVICE_PROCESSES
  return {
    title: `Five processes call each other ${perSecond.toLocaleString('en')} times a second, with JSON and an async handler that reads ${content}`,
    systems: ALL,
    processes: SERVICE_PROCESSES,
    content,
    sampleMs: 1_000,
    isPaced: true,
    async run({ processes }, durationMs) {
      const all = await Promise.all(processes.map((one) => one.call('requestAtRate', perProcess, durationMs)))
      return timed(all.flat())
    },
  }
}

function fanOut(content: Content): Workload {
  return {
    title: `2,000 single JSON messages a second to 16 subscribers that read ${content}`,
    systems: ['Folkmoot', 'Folkmoot+keys', 'previous', 'Redis', 'Redis+TLS', 'TCP'],
    processes: 17,
    content,
    sampleMs: 1_000,
    isPaced: true,
    async run({ processes: [sender, ...subscribers] }, durationMs) {
      const operations = (BROADCASTS_PER_SECOND * durationMs) / 1_000
      const last = subscribers[subscribers.length - 1]
      await last.call('takeDelays')
      await Promise.all([
        ...subscribers.map((one) => one.call('receive', operations, durationMs + BURST_TIMEOUT_MS)),
        sender.call('publishAtRate', BROADCASTS_PER_SECOND, operations),
      ])
      return { operations, latenciesMs: await last.call('takeDelays') }
    },
  }
}

export const WORKLOADS = {
  'service-moderate': service('json()', SERVICE_REQUESTS_PER_SECOND.moderate),
  service: service('json()', SERVICE_REQUESTS_PER_SECOND.high),
  'service-payload': service('payload', SERVICE_REQUESTS_PER_SECOND.high),
  'fan-out': fanOut('json()'),
  'fan-out-payload': fanOut('payload'),
  sequential: { ...PAIR, title: 'One request at a time', content: SMALL_BYTES, run: requests(1) },
  json: { ...PAIR, title: '64 requests in flight, with JSON', content: 'json()', run: requests(64) },
  'json-payload': {
    ...PAIR,
    title: '64 requests in flight, with JSON read from payload',
    content: 'payload',
    run: requests(64),
  },
  large: {
    ...PAIR,
    title: 'Requests of 1 MB, 4 in flight',
    content: LARGE_BYTES,
    sampleMs: 300,
    run: requests(4),
  },
  'publish-json': {
    ...PAIR,
    title: 'Published JSON, two subscribers',
    systems: PUBLISHERS,
    processes: 3,
    content: 'json()',
    run: publish,
  },
  'high-latency': {
    title: 'Requests of 1 MB, 12 in flight, at a round trip of 20 ms',
    systems: ['Folkmoot', 'Folkmoot+keys', 'previous', 'TCP'],
    processes: 2,
    content: LARGE_BYTES,
    path: { roundTripMs: 20 },
    sampleMs: 1_000,
    run: requests(12),
  },
  'low-bandwidth': {
    title: 'Small requests beside six of 1 MB, at 50 Mbit/s and a round trip of 20 ms',
    systems: ['Folkmoot', 'previous', 'TCP'],
    processes: 2,
    content: LARGE_BYTES,
    path: { roundTripMs: 20, megabitsPerSecond: 50 },
    sampleMs: 1_500,
    async run({ processes: [sender] }, durationMs) {
      const [, small] = await Promise.all([
        sender.call('request', 6, durationMs),
        sender.call('requestAtRate', 50, durationMs, Buffer.alloc(SMALL_BYTES, 1)),
      ])
      return timed(small)
    },
  },
  ping: { ...LONE_MEMBER, title: 'A lone member acknowledges one ping at a time', run: ping },
} satisfies Record<string, Workload>

export type WorkloadName = keyof typeof WORKLOADS
