/** A worker and caller of jobs that uses only the public API, and records what it does. It runs in real and in virtual time. */
import type { Cluster, Message } from 'folkmoot'
import type { Random } from '../../../src/util/random.ts'

export const PLACES = 2
/** The timeout of a job that is meant to outlast all faults. */
export const PATIENCE_MS = 600_000
export const WORKER_TAGS = { role: 'worker' }
const TOPIC = 'job'

export interface Job {
  id: string
  method: 'requestAny' | 'requestOwner' | 'request'
  /** Without a stream, the last part is the response. */
  isStream: boolean
  parts: number
  partBytes: number
  /** The handler's pause before each part, and the reader's after each. */
  writeMs: number
  readMs: number
  /** `throw` and `break` occur at the part `endsAtPart`, `abort` and `timeout` after `endsAfterMs`. */
  ending: 'complete' | 'throw' | 'break' | 'abort' | 'timeout'
  endsAtPart: number
  endsAfterMs: number
  maxWait?: number
}

export type Fact =
  | { type: 'submitted'; id: string; job: Job }
  /** The handler was called, its generator has begun, and its `finally` has run. */
  | { type: 'called' | 'opened' | 'closed'; id: string }
  /** `outcome` is `complete`, `break`, `abort`, or the reason of the error. */
  | { type: 'settled'; id: string; parts: string[]; outcome: string; mayHaveRun: boolean; detail: string }
  | { type: 'killed'; id?: undefined }

export type Entry = Fact & { process: string; at: number }

type Reply = { text(): string }

export const labelOf = ({ id }: Job, part: number): string => `${id}#${part}`
const contentOf = (label: string, { partBytes }: Job) => `${label} `.padEnd(partBytes, label)

/** Resolves early if the signal aborts. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (ms === 0 || signal?.aborted) return resolve()
    const end = () => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, ms)
    signal?.addEventListener('abort', end)
  })
}

/** A job that takes up to about `longestMs`. Some streams are larger than their window. */
export function drawJob(random: Random, longestMs: number): Omit<Job, 'id'> {
  const pick = <const Item>(...items: Item[]): Item => items[random.below(items.length)]
  const parts = pick(1, 2, 5, 12)
  const stepMs = () => random.below(Math.ceil(longestMs / parts))
  return {
    method: pick('requestAny', 'requestAny', 'requestAny', 'requestAny', 'requestOwner', 'request'),
    isStream: pick(true, true, false),
    parts,
    partBytes: random.below(12) === 0 ? 200_000 : pick(0, 300),
    writeMs: pick(0, stepMs(), stepMs()),
    readMs: pick(0, 0, stepMs()),
    ending: pick('complete', pick('throw', 'break', 'abort', 'timeout')),
    endsAtPart: random.below(parts),
    endsAfterMs: 1 + random.below(pick(4, longestMs, longestMs)),
  }
}

const SIMPLE_JOB: Omit<Job, 'id'> = {
  method: 'requestAny',
  isStream: true,
  parts: 1,
  partBytes: 0,
  writeMs: 0,
  readMs: 0,
  ending: 'complete',
  endsAtPart: 0,
  endsAfterMs: 0,
}

export class JobApplication {
  readonly process: string
  /** While this is set, the handler throws at once. */
  isBroken = false
  readonly #cluster: Cluster
  readonly #write: (entry: Entry) => void
  readonly #pending = new Map<AbortController, Promise<unknown>>()
  readonly #plainRequests: Promise<unknown>[] = []
  #jobs = 0
  #traffic = new AbortController()

  constructor(cluster: Cluster, process: string, write: (entry: Entry) => void) {
    this.#cluster = cluster
    this.process = process
    this.#write = write
  }

  record(fact: Fact): void {
    this.#write({ ...fact, process: this.process, at: Date.now() })
  }

  work(): void {
    this.#cluster.subscribe(TOPIC, (message) => this.#handle(message), { concurrency: PLACES })
  }

  /** Keeps up to `inFlight` jobs pending, with pauses between them, until `stopTraffic()`. */
  startTraffic(inFlight: number, draw: () => Partial<Job>, drawPauseMs: () => number): void {
    this.#traffic = new AbortController()
    const { signal } = this.#traffic
    const loop = async () => {
      while (!signal.aborted) {
        await this.submit(draw())
        await pause(drawPauseMs(), signal)
      }
    }
    for (let i = 0; i < inFlight; i++) void loop()
  }

  stopTraffic(): void {
    this.#traffic.abort()
  }

  async cancelAll(): Promise<void> {
    for (const controller of this.#pending.keys()) controller.abort()
    await Promise.all(this.#pending.values())
  }

  /** Resolves with the result of the drain. */
  async drain(): Promise<string> {
    this.stopTraffic()
    // The drain itself must wait for `requestAny()` and for streams.
    const until = () => Promise.all(this.#plainRequests)
    const { how } = await this.#cluster.drain({ until, deadline: PATIENCE_MS })
    await this.#cluster.shutdown()
    await Promise.all(this.#pending.values())
    return how
  }

  /** The gauges of unfinished work that are not 0. */
  async leftovers(): Promise<string[]> {
    const { links } = await this.#cluster.stats()
    const gauges = [
      'links.memory.used.bytes',
      'links.held.bytes',
      'links.queued.bytes',
      'links.requests.pending',
      'links.jobs.waiting',
    ] as const
    return gauges
      .filter((name) => (links[name] ?? 0) !== 0)
      .map((name) => `${this.process}: ${name} is ${links[name]}`)
  }

  /** Resolves when the call has settled in any way. */
  async submit(fields: Partial<Job>): Promise<void> {
    const job = { ...SIMPLE_JOB, ...fields, id: `${this.process}/${++this.#jobs}` }
    const controller = new AbortController()
    const timer =
      job.endsAfterMs > 0 && job.ending === 'abort'
        ? setTimeout(() => controller.abort(), job.endsAfterMs)
        : undefined
    this.record({ type: 'submitted', id: job.id, job })
    const settled = this.#read(job, controller.signal).then((fact) => this.record(fact))
    this.#pending.set(controller, settled)
    if (job.method !== 'requestAny' && !job.isStream) this.#plainRequests.push(settled)
    await settled
    this.#pending.delete(controller)
    clearTimeout(timer)
  }

  async #read(job: Job, signal: AbortSignal): Promise<Fact> {
    const parts: string[] = []
    const fact = { type: 'settled', id: job.id, parts, mayHaveRun: true, detail: '' } as const
    try {
      for await (const reply of await this.#call(job, signal)) {
        const text = reply.text()
        const label = text.slice(0, text.indexOf(' '))
        parts.push(text === contentOf(label, job) ? label : 'damaged')
        if (job.ending === 'break' && parts.length > job.endsAtPart) return { ...fact, outcome: 'break' }
        await pause(job.readMs)
      }
      return { ...fact, outcome: 'complete' }
    } catch (error) {
      if (signal.aborted && error === signal.reason) return { ...fact, outcome: 'abort' }
      const { reason = 'unexpected', mayHaveRun = true } = Object(error)
      return { ...fact, outcome: reason, mayHaveRun, detail: String(error) }
    }
  }

  async #call(job: Job, signal: AbortSignal): Promise<AsyncIterable<Reply> | Reply[]> {
    const [cluster, tags] = [this.#cluster, WORKER_TAGS]
    const plain = { signal, timeout: job.ending === 'timeout' ? job.endsAfterMs : PATIENCE_MS }
    const streamed = { ...plain, stream: true } as const
    const { maxWait } = job
    switch (job.method) {
      case 'requestAny':
        if (job.isStream) return cluster.requestAny(TOPIC, job, { ...streamed, maxWait, tags })
        return [await cluster.requestAny(TOPIC, job, { ...plain, maxWait, tags })]
      case 'requestOwner':
        if (job.isStream) return cluster.requestOwner(job.id, TOPIC, job, { ...streamed, tags })
        return [await cluster.requestOwner(job.id, TOPIC, job, { ...plain, tags })]
      case 'request':
        if (job.isStream) return cluster.request(cluster.pick({ tags }), TOPIC, job, streamed)
        return [await cluster.request(cluster.pick({ tags }), TOPIC, job, plain)]
    }
  }

  #handle(message: Message): AsyncGenerator<string> | Promise<string> {
    const job = message.json<Job>()
    this.record({ type: 'called', id: job.id })
    if (this.isBroken) throw new Error('the model server is down')
    const parts = this.#produce(job, message.signal)
    return job.isStream ? parts : lastOf(parts)
  }

  async *#produce(job: Job, signal: AbortSignal): AsyncGenerator<string> {
    this.record({ type: 'opened', id: job.id })
    try {
      for (let part = 0; part < job.parts; part++) {
        await pause(job.writeMs, signal)
        // A generator that returns quietly at an abort must not make its stream look complete.
        if (signal.aborted && job.isStream) return
        signal.throwIfAborted()
        if (job.ending === 'throw' && part === job.endsAtPart) throw new Error('planned')
        yield contentOf(labelOf(job, part), job)
      }
    } finally {
      this.record({ type: 'closed', id: job.id })
    }
  }
}

async function lastOf(parts: AsyncIterable<string>): Promise<string> {
  let last = ''
  for await (const part of parts) last = part
  return last
}
