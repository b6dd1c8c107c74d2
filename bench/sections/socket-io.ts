/**
 * `folkmoot/socket.io` beside `@socket.io/redis-adapter`. The adapters take turns on each payload
 * size, so that other work on the machine affects both.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { brokerVersion, startBroker } from '../../test/support/processes/brokers.ts'
import { Calls, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { median, spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import { entrantsOf, Schedule } from '../schedule.ts'
import type { AdapterName, SocketIoBenchFunctions } from '../socket-io/program.ts'

const SIZES = { '100 bytes': 100, '2 kB': 2_000, '200 kB': 200_000 }
/** Each burst is received before the next starts, so that neither system drops a slow receiver. */
const BURST = { bytes: 8_000_000, messages: 5_000 }
const PACED_MESSAGES = 30
const SAMPLE_MS = 1_000
const RECEIVERS = 2

type Sample = Record<'latency' | 'rate' | 'cpu', number>

/** Three servers, the clients of two of them, and Redis if the adapter needs it. */
class Deployment {
  readonly #children: ChildProcess[] = []
  readonly #servers = [this.#fork(), this.#fork(), this.#fork()]
  readonly #clients = this.#fork()
  /** The processes whose CPU time counts. */
  readonly #measured = this.#children.slice(0, this.#servers.length)

  async start(name: AdapterName): Promise<void> {
    await Promise.all([...this.#servers, this.#clients].map(({ ready }) => ready))
    let port = 0
    if (name === 'Redis') {
      const broker = await startBroker('Redis')
      for (const list of [this.#children, this.#measured]) list.push(broker.child)
      port = broker.port
    }
    for (const [i, server] of this.#servers.entries()) {
      const served = await server.call('serve', name, port)
      port = served.port
      if (i > 0) await this.#clients.call('connect', served.url)
    }
  }

  async sample(bytes: number, durationMs: number): Promise<Sample> {
    const [sender] = this.#servers
    const messages = Math.min(BURST.messages, Math.ceil(BURST.bytes / bytes))
    const cpuBefore = this.#cpu()
    const startedAt = performance.now()
    let count = 0
    for (; performance.now() - startedAt < durationMs; count += messages)
      await Promise.all([
        this.#clients.call('receive', RECEIVERS * messages),
        sender.call('burst', bytes, messages),
      ])
    const rate = (count / (performance.now() - startedAt)) * 1_000
    const cpu = (this.#cpu() - cpuBefore) / count
    const [delays] = await Promise.all([
      this.#clients.call('receive', RECEIVERS * PACED_MESSAGES),
      sender.call('paced', bytes, PACED_MESSAGES, bytes > 10_000 ? 25 : 3),
    ])
    return { latency: median(delays), rate, cpu }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map(kill))
  }

  #cpu(): number {
    return this.#measured.reduce((sum, { pid = 0 }) => sum + cpuOf(pid), 0)
  }

  #fork(): Calls<SocketIoBenchFunctions> {
    const child = fork(new URL('../socket-io/program.js', import.meta.url), { serialization: 'advanced' })
    killAtExit(child)
    this.#children.push(child)
    return new Calls(child, 'a Socket.IO process')
  }
}

function rowOf(payload: string, adapter: string, samples: readonly Sample[]) {
  return {
    payload,
    adapter,
    'median latency, µs': spreadOf(valuesOf(samples, 'latency')),
    'broadcasts/s': spreadOf(valuesOf(samples, 'rate')),
    'CPU per broadcast, µs': spreadOf(valuesOf(samples, 'cpu')),
  }
}

export async function run({ size, tries, twice, log }: Context): Promise<SectionResult> {
  const version = brokerVersion('Redis')
  const result: SectionResult = {
    title: 'Socket.IO adapters',
    method:
      'Three Socket.IO servers on loopback, unencrypted. One broadcasts a string to a room, and each of the ' +
      'other two has a WebSocket client in it. The clients run in a fourth process. ' +
      `@socket.io/redis-adapter uses node-redis and Redis ${version}.`,
    tables: [],
    plots: [],
  }

  const [rounds, durationMs] = size === 'quick' ? [1, SAMPLE_MS / 4] : [5, SAMPLE_MS]
  const entrants = entrantsOf<AdapterName>(['Folkmoot', 'Redis'], twice).map((one) => ({
    ...one,
    deployment: new Deployment(),
  }))
  const schedule = new Schedule(entrants)
  const rows = []
  try {
    await Promise.all(entrants.map(({ deployment, system }) => deployment.start(system)))
    for (const [payload, bytes] of Object.entries(SIZES)) {
      log(`${payload}`)
      const measured = await schedule.run(1 + (tries ?? rounds), ({ deployment }) =>
        deployment.sample(bytes, durationMs),
      )
      // The first round is the warm-up.
      rows.push(...measured.map(({ label, samples }) => rowOf(payload, label, samples.slice(1))))
    }
  } finally {
    await Promise.all(entrants.map(({ deployment }) => deployment.stop()))
  }
  const note =
    'Latency is from emit() to the client, one broadcast at a time. ' +
    'CPU counts all threads of the three servers and Redis, but not the clients.'
  return { ...result, tables: [{ title: 'Broadcasts to clients on two other servers', rows, note }] }
}
