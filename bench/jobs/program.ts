/** A worker or a caller of the section `jobs`. */
import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { closedLoop, during } from '../../test/support/overload/loops.ts'
import { serveCalls } from '../../test/support/processes/child-process.ts'
import { heldBytes } from '../../test/support/processes/process-cost.ts'
import { ANY_STREAM, cluster, type RunJob, type Setup, SYSTEMS, type SystemName, WORKERS } from './systems.ts'
import { type Arrival, breakWorker, type Job, OUTAGE, sleep, TIMEOUT_MS } from './work.ts'

const TOKEN = { bytes: 20, pauseMs: 100 }
const PAYLOAD = Buffer.alloc(200)
const REQUEST = { timeout: TIMEOUT_MS }
const ANY_REQUEST = { ...WORKERS, ...REQUEST }
/** A worker runs at most 1,024 calls of one caller on one topic. */
const HELD_TOPICS = ['held stream 1', 'held stream 2', 'held stream 3']

let runJob: RunJob
/** A worker's held jobs and streams wait for it. */
let gate = Promise.resolve()
let openGate = (): void => undefined
/** A caller's held jobs or streams. */
let held: Promise<unknown>[] = []

/** Returns the time until the first part. */
async function complete(job: Job): Promise<number> {
  const startedAt = performance.now()
  let waitMs = 0
  let bytes = 0
  await runJob(job, (count) => {
    if (bytes === 0) waitMs = performance.now() - startedAt
    bytes += count
  })
  assert.equal(bytes, job.parts * job.bytes)
  return waitMs
}

async function* heldStream(): AsyncGenerator<string> {
  yield 'first'
  await gate
  yield 'last'
}

const functions = {
  serve: (system: SystemName, setup: Setup) => SYSTEMS[system].serve(setup),

  async connect(system: SystemName, setup: Setup, ports: readonly number[]): Promise<void> {
    runJob = await SYSTEMS[system].connect(setup, ports)
  },

  runAtOnce: (job: Job, count: number) => Promise.all(Array.from({ length: count }, () => complete(job))),

  /** Returns each job's wait for its first token, or undefined if a broken worker has failed it. */
  runArrivals: (arrivals: readonly Arrival[]) =>
    Promise.all(
      arrivals.map(async ({ atMs, durationMs }) => {
        await sleep(atMs)
        const parts = Math.ceil(durationMs / TOKEN.pauseMs)
        return complete({ parts, bytes: TOKEN.bytes, pauseMs: durationMs / parts }).catch((error) => {
          if (!String(error).includes(OUTAGE)) throw error
          return undefined
        })
      }),
    ),

  breakWorker,

  /** Returns how many readers were cut off, and the most memory that messaging has used. */
  async readSlowly(job: Job, count: number, pauseMs: number): Promise<{ cutOff: number; peakBytes: number }> {
    let peakBytes = 0
    const sampler = setInterval(async () => {
      peakBytes = Math.max((await cluster.stats()).links['links.memory.used.bytes'], peakBytes)
    }, 50)
    const read = async () => {
      for await (const _ of await cluster.requestAny('job', job, ANY_STREAM)) await sleep(pauseMs)
    }
    const results = await Promise.allSettled(Array.from({ length: count }, read))
    clearInterval(sampler)
    return { cutOff: results.filter(({ status }) => status === 'rejected').length, peakBytes }
  },

  peakRssBytes: () => 1_024 * process.resourceUsage().maxRSS,

  /** Resolves when each stream has its first part. `finishHeld()` waits for their ends. */
  async startBeside(job: Job, count: number): Promise<void> {
    await Promise.all(
      Array.from({ length: count }, () => new Promise((started) => held.push(runJob(job, started)))),
    )
  },

  serveShortJobs: (concurrency: number) =>
    cluster.subscribe('short', ({ payload }) => nextTurn(payload), { concurrency }).ready,

  /** Returns their number. */
  async runShortJobs(system: SystemName, inFlight: number, durationMs: number): Promise<number> {
    let jobs = 0
    await closedLoop(inFlight, during(durationMs), () => {
      jobs++
      return system === 'pick'
        ? cluster.request(cluster.pick(WORKERS), 'short', PAYLOAD, REQUEST)
        : cluster.requestAny('short', PAYLOAD, ANY_REQUEST)
    })
    return jobs
  },

  async serveHeld(concurrency: number): Promise<void> {
    await cluster.subscribe('held job', () => gate, { concurrency }).ready
    for (const topic of HELD_TOPICS) await cluster.subscribe(topic, heldStream).ready
  },

  closeGate(): void {
    gate = new Promise((resolve) => {
      openGate = resolve
    })
  },

  openGate: () => openGate(),

  queueJobs(count: number): void {
    held = Array.from({ length: count }, () => cluster.requestAny('held job', PAYLOAD, ANY_REQUEST))
  },

  async openStreams(count: number): Promise<void> {
    const calls = Array.from({ length: count }, (_, i) =>
      cluster.requestAny(HELD_TOPICS[i % HELD_TOPICS.length], PAYLOAD, ANY_STREAM),
    )
    held = (await Promise.all(calls)).map(async (parts) => {
      let last = ''
      for await (const part of parts) last = part.text()
      assert.equal(last, 'last')
    })
  },

  async finishHeld(): Promise<void> {
    await Promise.all(held.splice(0))
  },

  heldBytes: () => heldBytes(() => globalThis.gc?.()),
}

export type JobFunctions = typeof functions

serveCalls(functions)
