/** A process of `JobCluster`. It writes each entry before it continues, so a kill loses none. */

import { appendFileSync } from 'node:fs'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { SeededRandom } from '../../../src/util/random.ts'
import { drawJob, type Job, JobApplication, WORKER_TAGS } from '../../support/jobs/application.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

const MAX_JOB_MS = 1_000
const JOBS_IN_FLIGHT = 8

const [specifier, name, journal] = process.argv.slice(2)
const library: { Cluster: typeof Cluster } = await import(specifier)
let cluster: Cluster
let application: JobApplication

const functions = {
  /** Returns the address of the member as `ip:port`. */
  async start(options: ClusterOptions, seeds: string[]): Promise<string> {
    cluster = await library.Cluster.create({ trustedNetwork: true, ...options, ready: false })
    cluster.on('handler-failed', () => undefined)
    application = new JobApplication(cluster, name, (entry) =>
      appendFileSync(journal, `${JSON.stringify(entry)}\n`),
    )
    if (options.tags?.role === WORKER_TAGS.role) application.work()
    if (seeds.length > 0) await cluster.join(seeds)
    await cluster.setReady()
    const { address, port } = cluster.localMember()
    return `${address}:${port}`
  },

  startTraffic(seed: number, fields: Partial<Job> = {}): void {
    const random = new SeededRandom(seed)
    application.startTraffic(
      JOBS_IN_FLIGHT,
      () => ({ ...drawJob(random, MAX_JOB_MS), ...fields }),
      () => 1 + random.below(MAX_JOB_MS / 2),
    )
  },

  submit(count: number, fields: Partial<Job>): void {
    for (let i = 0; i < count; i++) void application.submit(fields)
  },

  setBroken(isBroken: boolean): void {
    application.isBroken = isBroken
  },

  join: async (seeds: string[]) => void (await cluster.join(seeds)),
  readyMembers: () => cluster.members({ ready: true }).map((member) => member.name),
  paths: () => cluster.links().map(({ path }) => path),
  stopTraffic: () => application.stopTraffic(),
  cancelAll: () => application.cancelAll(),
  leftovers: () => application.leftovers(),
  drain: () => application.drain(),
}

export type JobFunctions = typeof functions

serveCalls(functions)
