/** The job queues of a process. One that has had no job for a tick is usually freed. */
import type { LinkContext } from '../context.ts'
import type { Destination } from './destination.ts'
import { JobQueue, type WorkerQuery } from './job-queue.ts'
import type { JobRefusal } from './job-refusals.ts'
import type { Peer } from './peer.ts'

/**
 * An idle queue is kept while the last job of a worker has failed, so that infrequent jobs avoid that worker too.
 * It is also kept while it has a refusal, whose cause it follows.
 */
const KEPT_IDLE = { maxMs: 300_000, maxQueues: 256 } as const

export interface FailingWorker {
  readonly name: string
  /** The jobs in a row that have thrown or timed out. */
  readonly failures: number
  readonly lastError: string
}

export interface JobWait {
  readonly waitingJobs: number
  readonly oldestWaitMs: number
}

/** The state of all queues of a topic. Each process counts as a worker. */
export interface TopicJobs extends JobWait {
  /** 0 while the jobs of any filter wait without a worker. */
  readonly usableWorkers: number
  /** The avoided workers that were reported. Invalid jobs can make a queue avoid others too. */
  readonly failingWorkers: readonly FailingWorker[]
  /** The last error, if all recent jobs of a queue have failed. */
  readonly outageError?: string | undefined
  readonly hungWorkers: readonly string[]
  /** The last job that has found no place, for a minute. Of several filters, one whose cause lasts comes first. */
  readonly refusal?: JobRefusal | undefined
  /** The queues whose jobs wait without a worker. `isConnecting`: the topics of a process have not arrived yet. */
  readonly withoutWorker: readonly (JobWait & { readonly isConnecting: boolean })[]
}

export class JobQueues {
  readonly #context: LinkContext
  readonly #destinationOf: (name: string) => Destination
  /** By topic, and then by the key of the filter. */
  readonly #queues = new Map<string, Map<string, JobQueue>>()

  constructor(context: LinkContext, destinationOf: (name: string) => Destination) {
    this.#context = context
    this.#destinationOf = destinationOf
  }

  get isActive(): boolean {
    return this.#queues.size > 0
  }

  get waitingJobs(): number {
    return this.#all.reduce((sum, { waiting }) => sum + waiting.length, 0)
  }

  describe(): Map<string, TopicJobs> {
    const now = this.#context.environment.now()
    return new Map(
      Array.from(this.#queues, ([topic, queues]) => [topic, describeTopic(queues.values(), now)]),
    )
  }

  find(topic: string, key: string): JobQueue | undefined {
    return this.#queues.get(topic)?.get(key)
  }

  create(topic: string, key: string, query: WorkerQuery): JobQueue {
    const queue = new JobQueue(this.#context, topic, query, this.#destinationOf)
    this.#queues.set(topic, (this.#queues.get(topic) ?? new Map<string, JobQueue>()).set(key, queue))
    this.#context.keepTicking()
    return queue
  }

  /** Without a topic, the workers of any may have changed. */
  onChange(topic?: string): void {
    if (!this.isActive) return
    for (const queue of topic === undefined ? this.#all : (this.#queues.get(topic)?.values() ?? []))
      queue.onChange()
  }

  tick(): void {
    const now = this.#context.environment.now()
    let keptQueues = 0
    for (const [topic, queues] of this.#queues) {
      for (const [key, queue] of queues) {
        const hasRecentFailures = now - queue.usedAt < KEPT_IDLE.maxMs && queue.failing.hasFailures
        const isWanted = queue.lastRefusal(now) !== undefined || hasRecentFailures
        if (!queue.isIdle || (isWanted && ++keptQueues <= KEPT_IDLE.maxQueues)) queue.tick()
        else queues.delete(key)
      }
      if (queues.size === 0) this.#queues.delete(topic)
    }
  }

  get #all(): JobQueue[] {
    return [...this.#queues.values()].flatMap((queues) => [...queues.values()])
  }
}

function describeTopic(queues: Iterable<JobQueue>, now: number): TopicJobs {
  const [peers, hung] = [new Set<Peer>(), new Set<Peer>()]
  const failing = new Map<Peer, FailingWorker>()
  let outageError: string | undefined
  const withoutWorker = []
  const refusals: JobRefusal[] = []
  const total = { waitingJobs: 0, oldestWaitMs: 0 }
  for (const queue of queues) {
    queue.update()
    const { waiting, workers, isConnecting } = queue
    const oldestWaitMs = now - (waiting.oldest?.startedAt ?? now)
    total.waitingJobs += waiting.length
    total.oldestWaitMs = Math.max(total.oldestWaitMs, oldestWaitMs)
    if (waiting.length > 0 && workers.length === 0)
      withoutWorker.push({ waitingJobs: waiting.length, oldestWaitMs, isConnecting })
    const refusal = queue.lastRefusal(now)
    if (refusal !== undefined) refusals.push(refusal)
    if (queue.failing.isOutage) outageError = queue.failing.lastError
    for (const worker of workers) {
      const { peer, health } = worker
      peers.add(peer)
      if (worker.isHung) hung.add(peer)
      if (health.isFailing)
        failing.set(peer, { name: peer.name, failures: health.failuresInRow, lastError: health.lastError })
    }
  }
  return {
    ...total,
    usableWorkers: withoutWorker.length > 0 ? 0 : peers.size - failing.size,
    failingWorkers: [...failing.values()],
    outageError,
    hungWorkers: Array.from(hung, ({ name }) => name),
    withoutWorker,
    refusal: refusals.sort((a, b) => Number(b.isLasting) - Number(a.isLasting) || b.at - a.at).at(0),
  }
}
