/** One build: a responder and a caller, each in a process. This process is the responder's HTTP client. */
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { Agent, get } from 'node:http'
import { eventually } from '../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../support/local.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import type { Controls } from './application.ts'
import { type CpuWait, longestWait, type Outcome } from './rule.ts'
import type { Workload } from './workloads.ts'

const SAMPLE_INTERVAL_MS = 50
export const PATIENCE_MS = 60_000
/** With a single thread, its wait for a core is all that the machine's load adds to a request. */
const OPTIONS = { ...LOAD_TOLERANT, threads: 'none' } as const

export class Contestant {
  readonly #library: string
  readonly #children: ChildProcess[] = []
  readonly #responder = this.#fork('responder')
  readonly #caller = this.#fork('caller')
  #stopBrowsing = (): void => undefined

  /** `library` is the specifier to import. */
  constructor(library: string) {
    this.#library = library
  }

  /** Starts new members, which have learned nothing from earlier workloads, and the responder's own work. */
  async prepare(workload: Workload): Promise<void> {
    await Promise.all([this.#responder.ready, this.#caller.ready])
    const [port] = await Promise.all([
      this.#responder.call('start', this.#library, { ...OPTIONS, nodeName: 'responder' }),
      this.#caller.call('start', this.#library, { ...OPTIONS, nodeName: 'caller' }),
    ])
    await this.#caller.call('connect', port)
    const httpPort = await this.#responder.call('serve', workload)
    if (workload.http !== undefined) await this.#browse(httpPort, workload.http)
  }

  async play(workload: Workload, times: readonly number[]): Promise<Outcome> {
    await this.#responder.call('takeOwnWork')
    const samples = [this.#cpuWait()]
    const sampler = setInterval(() => samples.push(this.#cpuWait()), SAMPLE_INTERVAL_MS)
    const result = await this.#caller
      .call('send', times, workload.timeoutMs)
      .finally(() => clearInterval(sampler))
    samples.push(this.#cpuWait())
    // A workload that ends early may have fallen between two pages or tasks.
    const done = { pages: 0, tasks: 0 }
    const isOwnWorkRunning = async () => {
      const { pages, tasks } = await this.#responder.call('takeOwnWork')
      done.pages += pages
      done.tasks += tasks
      return (
        (workload.http === undefined || done.pages > 0) && (workload.task === undefined || done.tasks > 0)
      )
    }
    await eventually('the responder does its own work', isOwnWorkRunning, { within: PATIENCE_MS })
    return { ...result, sent: times.length, starvedMs: longestWait(samples, workload.timeoutMs) }
  }

  async finish(): Promise<void> {
    this.#stopBrowsing()
    await Promise.all([this.#responder.call('stop'), this.#caller.call('stop')])
  }

  async stop(): Promise<void> {
    this.#stopBrowsing()
    await Promise.all(this.#children.map(kill))
  }

  #fork(name: string): Calls<Controls> {
    const child = fork(new URL('./application.js', import.meta.url), {
      execArgv: [],
      serialization: 'advanced',
    })
    killAtExit(child)
    this.#children.push(child)
    return new Calls<Controls>(child, name)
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
    const waits = this.#children.map(({ pid }) =>
      Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[1]),
    )
    return { at: performance.now(), waitedMs: (waits[0] + waits[1]) / 1e6 }
  }
}
