/** One build: a responder and a caller, each in a process. This process is the responder's HTTP client. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { Agent, get } from 'node:http'
import { eventually } from '../../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import type { Scope } from '../../../support/servers/programs.ts'
import { type Build, type Program, specifierOf, startProgram } from '../builds.ts'
import type { HistoryKey } from '../compare.ts'
import type { Addresses, Controls } from './application.ts'
import { type CpuWait, longestWait, type Outcome } from './starvation.ts'
import { timeoutOf, type Workload, workloadOf } from './workloads.ts'

const SAMPLE_INTERVAL_MS = 50
const PATIENCE_MS = 60_000
/** With a single thread, its wait for a core is all that the machine's load adds to a request. */
const OPTIONS = { ...LOAD_TOLERANT, threads: 'none' } as const

export interface Result extends Outcome {
  readonly longestTurnMs: number
  readonly timedOut: number
  /** Whether any request has failed, including those that are not judged. */
  readonly hasFailures: boolean
  /** Whether the responder has warned of an overloaded topic. */
  readonly hasWarned: boolean
}

export class Contestant {
  readonly #library: string
  readonly #responder: Program<Controls>
  readonly #caller: Program<Controls>
  #stopBrowsing = (): void => undefined

  private constructor(build: Build, [responder, caller]: readonly Program<Controls>[]) {
    this.#library = specifierOf(build, 'index')
    this.#responder = responder
    this.#caller = caller
  }

  static async start(scope: Scope, build: Build): Promise<Contestant> {
    const start = () => startProgram<Controls>(scope, new URL('./application.js', import.meta.url), build)
    const contestant = new Contestant(build, await Promise.all([start(), start()]))
    scope.after(() => contestant.#stopBrowsing())
    return contestant
  }

  /** Starts new members, which have learned nothing from earlier workloads, and the responder's own work. */
  async prepare(key: HistoryKey, addresses: Addresses, concurrency: number | undefined): Promise<void> {
    const [port] = await Promise.all([
      this.#responder.calls.call('start', this.#library, { ...OPTIONS, nodeName: 'responder' }),
      this.#caller.calls.call('start', this.#library, { ...OPTIONS, nodeName: 'caller' }),
    ])
    await this.#caller.calls.call('connect', port)
    const httpPort = await this.#responder.calls.call('serve', key, addresses, concurrency)
    const { http } = workloadOf(key)
    if (http !== undefined) await this.#browse(httpPort, http)
  }

  async play(key: HistoryKey): Promise<Result> {
    const workload = workloadOf(key)
    await this.#responder.calls.call('begin', key)
    const samples = [this.#cpuWait()]
    const sampler = setInterval(() => samples.push(this.#cpuWait()), SAMPLE_INTERVAL_MS)
    const result = await this.#caller.calls.call('send', key).finally(() => clearInterval(sampler))
    samples.push(this.#cpuWait())
    // A workload that ends early may have fallen between two pages or tasks.
    const observe = async () => {
      const { pages, tasks, ...observed } = await this.#responder.calls.call('observe')
      return (
        (workload.http === undefined || pages > 0) &&
        (workload.task === undefined || tasks > 0) &&
        observed.longestTurnMs > 0 &&
        observed
      )
    }
    const observed = await eventually('the responder does its own work', observe, {
      within: PATIENCE_MS,
    })
    this.#stopBrowsing()
    return { ...result, ...observed, starvedMs: longestWait(samples, timeoutOf(workload)) }
  }

  async finish(): Promise<void> {
    await Promise.all([this.#responder.calls.call('stop'), this.#caller.calls.call('stop')])
  }

  /** Resolves when every client has had a page, and so has a connection. */
  async #browse(port: number, { clients, pauseMs }: NonNullable<Workload['http']>): Promise<void> {
    const agent = new Agent({ keepAlive: true })
    let isBrowsing = true
    this.#stopBrowsing = () => {
      isBrowsing = false
      agent.destroy()
    }
    const browse = (served: () => void): void => {
      if (!isBrowsing) return
      const next = () => {
        served()
        if (pauseMs === 0) browse(served)
        else setTimeout(browse, pauseMs, served)
      }
      get({ host: '127.0.0.1', port, agent }, (response) => response.resume().on('end', next)).on(
        'error',
        (error) => assert.ok(!isBrowsing, error),
      )
    }
    await Promise.all(Array.from({ length: clients }, () => new Promise<void>(browse)))
  }

  /** Linux counts the nanoseconds for which a thread was ready to run, and had no core. */
  #cpuWait(): CpuWait {
    const waits = [this.#responder, this.#caller].map(({ child: { pid } }) =>
      Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[1]),
    )
    return { at: performance.now(), waitedMs: (waits[0] + waits[1]) / 1e6 }
  }
}
