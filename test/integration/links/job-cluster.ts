/** Real processes that send and take jobs, and record them in one file. */
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { type Entry, type Job, PATIENCE_MS, PLACES, WORKER_TAGS } from '../../support/jobs/application.ts'
import { assertGuarantees, countOutcomes, runningHandlers, unfinished } from '../../support/jobs/rules.ts'
import { LOAD_TOLERANT, temporaryFolder } from '../../support/local.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { DEFAULT_LIBRARY } from '../../support/processes/member-host.ts'
import { inNamespace, type Machine } from '../../support/processes/namespaces.ts'
import { SEED } from '../../support/scale.ts'
import type { JobFunctions } from './job-program.ts'

const COMMON: ClusterOptions = {
  ...LOAD_TOLERANT,
  threads: 'one',
  encryptionKeys: [new Uint8Array(32).fill(1)],
}
const WAIT = { within: 90_000, every: 200 }

export interface JobProcess {
  readonly name: string
  readonly role: 'worker' | 'caller'
  readonly address: string
  readonly child: ChildProcess
  readonly call: Calls<JobFunctions>['call']
}

export interface ProcessOptions extends ClusterOptions {
  library?: string
  machine?: Machine
}

export class JobCluster {
  readonly #t: TestContext
  readonly #journal = join(temporaryFolder('folkmoot-jobs-'), 'journal')
  #processes: JobProcess[] = []
  #starts = 0

  constructor(t: TestContext) {
    this.#t = t
    appendFileSync(this.#journal, '')
  }

  entries(): Entry[] {
    return readFileSync(this.#journal, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line))
  }

  async start(
    role: JobProcess['role'],
    { library = DEFAULT_LIBRARY, machine, ...options }: ProcessOptions = {},
  ): Promise<JobProcess> {
    const name = `${role}-${++this.#starts}`
    const [execPath, ...execArgv] = [...inNamespace(machine?.namespace), process.execPath]
    const child = fork(new URL('./job-program.js', import.meta.url), [library, name, this.#journal], {
      execPath,
      execArgv,
      serialization: 'advanced',
    })
    killAtExit(child)
    this.#t.after(() => kill(child))
    const calls = new Calls<JobFunctions>(child, name)
    await calls.ready
    const own = {
      nodeName: name,
      bind: `${machine?.ip ?? '127.0.0.1'}:0`,
      tags: role === 'worker' ? WORKER_TAGS : {},
    }
    const seeds = this.#processes.map(({ address }) => address)
    const address = await calls.call('start', { ...COMMON, ...own, ...options }, seeds)
    const started: JobProcess = { name, role, address, child, call: calls.call.bind(calls) }
    this.#processes.push(started)
    return started
  }

  /** Starts a caller that sends random jobs, which all have these `fields`. */
  async startTraffic(options?: ProcessOptions, fields?: Partial<Job>): Promise<JobProcess> {
    const caller = await this.start('caller', options)
    await caller.call('startTraffic', 100 * SEED + this.#starts, fields)
    return caller
  }

  async kill(one: JobProcess): Promise<void> {
    await this.#remove(one)
    const entry: Entry = { type: 'killed', process: one.name, at: Date.now() }
    appendFileSync(this.#journal, `${JSON.stringify(entry)}\n`)
  }

  async drain(one: JobProcess): Promise<void> {
    assert.equal(await one.call('drain'), 'done', `the drain of ${one.name}`)
    await this.#remove(one)
  }

  /** Waits until each of these workers has begun further jobs, and each of these callers has completed some. */
  async progress(processes: readonly JobProcess[] = this.#processes): Promise<void> {
    const from = this.entries().length
    const isProgress = (entry: Entry) =>
      entry.type === 'opened' || (entry.type === 'settled' && entry.outcome === 'complete')
    for (const { name } of processes)
      await this.until(
        `${name} makes progress`,
        (entries) =>
          entries.slice(from).filter((entry) => entry.process === name && isProgress(entry)).length > PLACES,
      )
  }

  async until(what: string, holds: (entries: Entry[]) => boolean): Promise<void> {
    await eventually(
      () => `${what}: ${JSON.stringify(unfinished(this.entries()))}`,
      () => holds(this.entries()),
      WAIT,
    )
  }

  idle(): Promise<void> {
    return this.until('all jobs end', (entries) => unfinished(entries).length === 0)
  }

  /** Ends the traffic, and checks the guarantees, that `caller` can fill every place, and that no memory stays taken. */
  async finish(kind: 'graceful' | 'faulty', caller: JobProcess): Promise<Record<string, number>> {
    for (const { call } of this.#processes) await call('stopTraffic')
    await this.idle()

    const places = PLACES * this.#processes.filter(({ role }) => role === 'worker').length
    await caller.call('submit', 2 * places, { isStream: false, writeMs: PATIENCE_MS, ending: 'abort' })
    await this.until(`${places} places are filled`, (entries) => runningHandlers(entries).length === places)
    await caller.call('cancelAll')

    let leftovers: string[] = []
    await eventually(
      () => leftovers.join(),
      async () => {
        leftovers = (await Promise.all(this.#processes.map(({ call }) => call('leftovers')))).flat()
        return leftovers.length === 0
      },
    )
    await this.idle()
    assertGuarantees(this.entries(), kind)
    const outcomes = countOutcomes(this.entries())
    this.#t.diagnostic(JSON.stringify(outcomes))
    return outcomes
  }

  async #remove(one: JobProcess): Promise<void> {
    this.#processes = this.#processes.filter((other) => other !== one)
    await kill(one.child)
  }
}
