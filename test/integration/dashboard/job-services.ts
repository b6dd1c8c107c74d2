/** Services that run jobs in virtual time, for `job-reports.long.test.ts`. */
import type { TestContext } from 'node:test'
import type { Cluster, HandledMessage, Message, RequestAnyOptions } from 'folkmoot'
import { type SimulatedProcess, simulate } from 'folkmoot/simulator'

export const TOPIC = 'render'
export const DEPENDENCY_ERROR = '모델 서버 is down'
export const WORKERS = 4
export const PLACES_PER_WORKER = 2

export interface Service {
  readonly jobMs: number
  /** The time between two jobs. */
  readonly gapMs: number
  readonly timeout: number
  readonly handler: 'function' | 'stream' | 'thread'
  /** The values of the tag `gpu`, which workers and jobs take in turn. */
  readonly gpus: readonly string[]
}

/** `silent` stops at `message.signal`, and `hangs` does not. */
export type Fault = 'throws' | 'silent' | 'hangs'

interface Job {
  readonly worker: string
  readonly ms: number
  readonly isInvalid: boolean
  readonly signal?: AbortSignal
}

/** By the name of the worker. A simulated thread shares this module with the test. */
export const faults = new Map<string, Fault>()

function jobOf(worker: string, { payload }: Message | HandledMessage): Job {
  return { worker, ...JSON.parse(Buffer.from(payload).toString()) }
}

function work({ worker, ms, isInvalid, signal }: Job): Promise<string> {
  const fault = faults.get(worker)
  return new Promise((resolve, reject) => {
    if (isInvalid) reject(new Error('the job is invalid'))
    else if (fault === 'throws') reject(new Error(DEPENDENCY_ERROR))
    else if (fault === undefined) setTimeout(resolve, ms, 'done')
    if (fault !== 'hangs') signal?.addEventListener('abort', () => reject(signal.reason))
  })
}

export function workInThread(worker: string, message: HandledMessage): Promise<string> {
  return work(jobOf(worker, message))
}

/** Returns the function that stops the handler. */
function serve(cluster: Cluster, worker: string, { handler }: Service): () => void {
  const options = { concurrency: PLACES_PER_WORKER }
  if (handler === 'thread') {
    const module = new URL(`?${worker}`, new URL('./job-thread.js', import.meta.url))
    const threads = cluster.handle('message', TOPIC, { module, ...options })
    return () => void threads.stop()
  }
  const respond = (message: Message) => work({ ...jobOf(worker, message), signal: message.signal })
  async function* stream(message: Message) {
    const job = jobOf(worker, message)
    for (let part = 0; part < 4; part++) yield await work({ ...job, ms: job.ms / 4, signal: message.signal })
  }
  const subscription = cluster.subscribe(TOPIC, handler === 'stream' ? stream : respond, options)
  return () => subscription.close()
}

export interface JobOptions extends RequestAnyOptions {
  readonly isInvalid?: boolean
}

/** A caller and its workers. The caller sends no job by itself. */
export async function startService(t: TestContext, service: Service) {
  faults.clear()
  const { jobMs, timeout, gpus } = service
  const warnings: string[] = []
  const loggerOf = (role: string) => {
    const warn = (text: string) =>
      void (text.includes('without encryption') || warnings.push(`${role}: ${text}`))
    return { debug: () => undefined, info: () => undefined, warn, error: warn }
  }
  // Rare probes and no encryption save CPU time.
  const sim = await simulate({ nodes: 1, options: { profile: 'wan', logger: loggerOf('caller') } })
  t.after(() => sim.end())
  const [caller] = sim.nodes
  const workerOptions = (index: number) => ({
    tags: { gpu: gpus[index % gpus.length] },
    logger: loggerOf('worker'),
  })
  for (let index = 0; index < WORKERS; index++) await sim.start(1, workerOptions(index))
  const workers = sim.nodes.slice(1)
  const stops = new Map<SimulatedProcess, () => void>()
  const subscribe = (worker: SimulatedProcess) =>
    void stops.set(worker, serve(worker.cluster, worker.name, service))
  workers.forEach(subscribe)
  await sim.until(() => sim.isOneView)

  /** `lost`: jobs that have failed although they were neither invalid nor cancelled. */
  const jobs = { sent: 0, answered: 0, lost: 0 }
  const request = async ({ isInvalid = false, ...given }: JobOptions) => {
    const options = { timeout, tags: { gpu: gpus[jobs.sent++ % gpus.length] }, ...given }
    const job = { ms: jobMs, isInvalid }
    if (service.handler !== 'stream') await caller.cluster.requestAny(TOPIC, job, options)
    else for await (const _ of await caller.cluster.requestAny(TOPIC, job, { ...options, stream: true }));
  }
  return {
    service,
    sim,
    caller,
    workers,
    warnings,
    jobs,
    subscribe,
    unsubscribe: (worker: SimulatedProcess) => stops.get(worker)?.(),
    send: (options: JobOptions = {}): void =>
      void request(options).then(
        () => jobs.answered++,
        () => options.isInvalid || options.signal?.aborted || jobs.lost++,
      ),
    async replace(worker: SimulatedProcess, drainMs: number): Promise<void> {
      await sim.settled(worker.cluster.drain({ deadline: drainMs }))
      worker.kill()
      await worker.restart(workerOptions(workers.indexOf(worker)))
      subscribe(worker)
    },
  }
}

export type RunningService = Awaited<ReturnType<typeof startService>>
