/**
 * The cost of a member for an HTTP server in the same process. Servers with and without a member
 * run side by side, and are measured in turn for short times, which gives many pairs to compare.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { killAtExit } from '../../test/support/processes/child-process.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { formatNumber, quantile, ratios, spreadOf } from '../../test/support/report/statistics.ts'
import type { Beside, Listening } from '../load/http-server.ts'
import { Peer } from '../load/process.ts'
import { entrantsOf, Schedule, samplesOf } from '../schedule.ts'

const POOL = 1_000
const QUIET = 100
const BUSY = 10_000
const REQUESTS = 1_000
const CONNECTIONS = 16
const STEP = 2
const ROUNDS = { all: 3, main: 60 }

interface Setting {
  title: string
  beside: Beside
  /** Gossip messages per second. */
  gossip: number
  /** Whether it stays for all rounds, and not only for the first few. */
  isMain?: boolean
}

const SETTINGS: readonly Setting[] = [
  { title: 'no member', beside: 'nothing', gossip: QUIET, isMain: true },
  { title: 'three threads', beside: 'per-actor', gossip: QUIET, isMain: true },
  { title: 'three threads, busy cluster', beside: 'per-actor', gossip: BUSY },
  { title: 'one thread', beside: 'one', gossip: QUIET },
  { title: 'calling thread', beside: 'none', gossip: QUIET },
]

/** A server in its own process. Its member is in a fake cluster that can send it gossip. */
class MeasuredServer {
  readonly #child: ChildProcess
  readonly #pool = new Peer()
  readonly #sender = new Peer()
  readonly #agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS })
  #ports: Listening = { http: 0, gossip: 0 }
  #servedPort = 0

  constructor(beside: Beside) {
    this.#child = fork(new URL('../load/http-server.js', import.meta.url), [beside])
    killAtExit(this.#child)
  }

  async start(): Promise<void> {
    const [ports]: Listening[] = await once(this.#child, 'message')
    const { port } = await this.#pool.serve(POOL)
    this.#servedPort = port
    // Without a member the fake cluster gets the messages itself, so that the sender takes as
    // much of the processors.
    this.#ports = { http: ports.http, gossip: ports.gossip || port }
    if (ports.gossip === 0) return
    this.#child.send(`127.0.0.1:${port}`)
    await once(this.#child, 'message')
  }

  /** The response times in milliseconds while gossip arrives. */
  async measure(seconds: number, gossip: number): Promise<number[]> {
    const load = { messagesPerSecond: gossip, seconds, payloadBytes: 32, perPacket: 10, from: 100_000 }
    const to = { ip: '127.0.0.1', port: this.#ports.gossip }
    const gossiping = this.#sender.send({ ...to, what: { servedPort: this.#servedPort }, ...load })
    const took = await this.#request(seconds)
    await gossiping
    return took
  }

  stop(): void {
    this.#agent.destroy()
    this.#child.kill('SIGKILL')
    this.#pool.stop()
    this.#sender.stop()
  }

  /**
   * Each response is timed from the moment at which its request was due, so that a stall shows in
   * all requests that wait for it.
   */
  async #request(seconds: number): Promise<number[]> {
    const took: number[] = []
    const all: Promise<void>[] = []
    const startedAt = performance.now()
    const one = async (dueAt: number) => {
      const request = get({ host: '127.0.0.1', port: this.#ports.http, agent: this.#agent })
      const [response] = await once(request, 'response')
      response.resume()
      await once(response, 'end')
      took.push(performance.now() - dueAt)
    }
    for (let now = startedAt; now - startedAt < seconds * 1000; now = performance.now()) {
      while (all.length < ((now - startedAt) / 1000) * REQUESTS) all.push(one(now))
      await sleep(STEP)
    }
    await Promise.all(all)
    return took
  }
}

interface Measured {
  p50: number
  p99: number
}

/** By the label of the server. */
async function measured({ size, tries, twice, log }: Context): Promise<Map<string, Measured[]>> {
  const isQuick = size === 'quick'
  const settings = isQuick ? SETTINGS.filter(({ isMain }) => isMain) : SETTINGS
  const servers = entrantsOf(settings, twice, ({ title }) => title).map(({ system, label }) => ({
    ...system,
    label,
    server: new MeasuredServer(system.beside),
  }))
  const sample = async ({ server, gossip }: (typeof servers)[number]): Promise<Measured> => {
    const took = await server.measure(isQuick ? 0.5 : 1.5, gossip)
    return { p50: quantile(took, 0.5), p99: quantile(took, 0.99) }
  }
  const schedule = new Schedule(servers)
  for (const { server } of servers) await server.start()
  await schedule.run(1, ({ server, gossip }) => server.measure(1, gossip))
  const rounds = tries ?? (isQuick ? 2 : ROUNDS.main)
  const first = await schedule.run(Math.min(rounds, ROUNDS.all), sample, log)
  const further = await new Schedule(servers.filter(({ isMain }) => isMain)).run(
    rounds - ROUNDS.all,
    sample,
    (line) => log(`further ${line}`),
  )
  for (const { server } of servers) server.stop()
  return new Map(first.map(({ label, samples }) => [label, [...samples, ...samplesOf(further, label)]]))
}

export async function run(context: Context): Promise<SectionResult> {
  const all = await measured(context)
  const [base] = [...all.values()].map((runs) => runs.map(({ p99 }) => p99))
  return {
    title: 'An HTTP server beside a member',
    method: `Servers that parse and write a little JSON are asked ${formatNumber(REQUESTS)} times a second, one after the other. Each member is in a made-up cluster of ${formatNumber(POOL)} that sends it ${QUIET} messages a second, a busy one ${formatNumber(BUSY)}. The client, the clusters and the servers share the processors.`,
    tables: [
      {
        title: 'Time of an HTTP request',
        rows: [...all].map(([title, runs]) => ({
          server: title,
          'p50, ms': spreadOf(runs.map(({ p50 }) => p50)),
          'p99, ms': spreadOf(runs.map(({ p99 }) => p99)),
          'p99, relative to no member': ratios(
            runs.map(({ p99 }) => p99),
            base,
          ),
        })),
        note: 'From when a request was due to its answer.',
      },
    ],
    plots: [],
  }
}
