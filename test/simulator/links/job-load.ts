/** Plays random arrivals of jobs in the simulator, and records how each has ended. */
import type { Message, RequestAnyOptions, RequestFailed } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../src/util/random.ts'
import { pause, WORKER_TAGS } from '../../support/jobs/application.ts'
import { readAll, sleep, times } from './job-scene.ts'

export interface Load {
  callers: number
  workers: number
  /** Of each worker. */
  places: number
  jobs: number
  /** The rate of arrivals as a multiple of the capacity. Infinity for one batch. */
  load: number
  meanMs: number
  /** Durations differ from their mean by up to this share. */
  spread: number
  options?: RequestAnyOptions
  retries?: number
  /** A stream has one part before its work, and one after it. */
  isStream?: boolean
  /** Whether the handler throws instead of working. */
  throws?(job: PlayedJob): boolean
  /** Changes a job before it is sent. */
  vary?(job: PlayedJob): { ms: number; timeout: number }
  seed?: number
}

export interface PlayedJob {
  readonly id: number
  readonly at: number
  ms: number
  readonly caller: number
  /** A random number from 0 to 1. */
  readonly draw: number
  worker?: number
  /** NaN unless a handler has received it. */
  startedAt: number
  endedAt: number
  error?: RequestFailed | undefined
}

function drawJobs({ callers, workers, places, jobs, load, meanMs, spread, seed = 1 }: Load): PlayedJob[] {
  const random = new SeededRandom(seed)
  let at = 0
  return times(jobs, (id) => {
    at -= (Math.log(1 - random.next()) * meanMs) / (load * workers * places)
    const ms = meanMs * (1 + spread * (2 * random.next() - 1))
    return {
      id,
      at,
      ms,
      caller: random.below(callers),
      draw: random.next(),
      startedAt: Number.NaN,
      endedAt: Number.NaN,
    }
  })
}

export async function play(load: Load): Promise<PlayedJob[]> {
  const jobs = drawJobs(load)
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const sim = await simulate({
    seed: load.seed ?? 1,
    nodes: load.callers,
    options: { profile: 'wan', logger },
  })
  let zero = 0
  async function work(message: Message, worker: number): Promise<string> {
    const job = Object.assign(jobs[message.json<number>()], { worker, startedAt: sim.now - zero })
    if (load.throws?.(job)) throw new Error('planned')
    await pause(job.ms, message.signal)
    message.signal.throwIfAborted()
    return 'last'
  }
  async function* stream(message: Message, worker: number): AsyncGenerator<string> {
    yield 'first'
    yield await work(message, worker)
  }
  async function send(job: PlayedJob): Promise<void> {
    const { cluster } = sim.nodes[job.caller]
    const { ms = job.ms, ...varied } = load.vary?.(job) ?? {}
    job.ms = ms
    const options = { ...load.options, ...varied, tags: WORKER_TAGS }
    await sleep(job.at)
    for (let attempt = 0; attempt <= (load.retries ?? 0); attempt++) {
      const call = load.isStream
        ? readAll(cluster.requestAny('job', job.id, { ...options, stream: true }))
        : cluster.requestAny('job', job.id, options)
      job.error = await call.then(
        () => undefined,
        (error: RequestFailed) => error,
      )
      if (job.error === undefined) break
    }
    job.endedAt = sim.now - zero
  }
  try {
    await sim.start(load.workers, { tags: WORKER_TAGS })
    for (const [worker, { cluster }] of sim.nodes.slice(load.callers).entries())
      cluster.subscribe('job', (message) => (load.isStream ? stream : work)(message, worker), {
        concurrency: load.places,
      })
    await sim.advance('3s')
    zero = sim.now
    await sim.settled(Promise.all(jobs.map(send)), '3h')
    return jobs
  } finally {
    await sim.end()
  }
}

export const failedShare = (jobs: readonly PlayedJob[]): number =>
  jobs.filter(({ error }) => error).length / jobs.length

/** The share of the places' time that went to answered jobs, from the first fifth of the arrivals to the last arrival. */
export function usefulShare(jobs: readonly PlayedJob[], { workers, places }: Load): number {
  const to = jobs[jobs.length - 1].at
  const from = to / 5
  let usefulMs = 0
  for (const { error, startedAt, ms } of jobs)
    if (!error) usefulMs += Math.max(0, Math.min(to, startedAt + ms) - Math.max(from, startedAt))
  return usefulMs / (workers * places * (to - from))
}

/** The waits of the answered jobs, shortest first. */
export const waitsOf = (jobs: readonly PlayedJob[]): number[] =>
  jobs
    .filter(({ error }) => !error)
    .map(({ at, startedAt }) => startedAt - at)
    .sort((a, b) => a - b)
