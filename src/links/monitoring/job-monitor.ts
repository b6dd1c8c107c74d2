/** Collects what an operator sees of jobs. The state of queues and places is computed only when it is read. */
import { BoundedMap } from '../../util/bounded-map.ts'
import type { Gauges } from '../../util/metric-names.ts'
import type { LinkContext, RefusalCause } from '../context.ts'
import { TICK_INTERVAL_MS } from '../frames/protocol.ts'
import type { Receiver } from '../receiving/receiver.ts'
import type { Sender } from '../sending/sender.ts'
import {
  findingsOf,
  type JobFinding,
  type JobRefusal,
  type JobTopic,
  LONG_WAIT_MS,
  waitWithoutWorker,
} from './job-findings.ts'
import { JobMetrics } from './job-metrics.ts'

/** How long a refused job counts as an incident. */
const REFUSAL_TTL_MS = 60_000
/** Beyond this limit, the oldest refusal is forgotten, and the topics with the mildest findings are not listed. */
const MAX_LISTED_TOPICS = 100
const TICKS_BETWEEN_CHECKS = LONG_WAIT_MS / TICK_INTERVAL_MS

/** Other copies of the package read this, so fields can be added, but not changed. */
export interface JobSummary {
  readonly topic: string
  /** Null unless this process has jobs of the topic under way. */
  readonly queue: {
    readonly waitingJobs: number
    readonly oldestWaitMs: number
    readonly usableWorkers: number
    readonly avoidedWorkers: number
  } | null
  /** Null unless it handles them. `limit` is null without `concurrency`. */
  readonly places: { readonly taken: number; readonly limit: number | null } | null
  readonly findings: readonly JobFinding[]
}

export class JobMonitor {
  readonly #context: LinkContext
  readonly #sender: Sender
  readonly #receiver: Receiver
  readonly #metrics: JobMetrics
  readonly #refusals = new BoundedMap<string, JobRefusal>(MAX_LISTED_TOPICS)
  /** The topics whose jobs waited without a worker at the last check. */
  #withoutWorker = new Set<string>()
  #ticksSinceCheck = 0

  constructor(context: LinkContext, sender: Sender, receiver: Receiver) {
    this.#context = context
    this.#sender = sender
    this.#receiver = receiver
    this.#metrics = new JobMetrics(context.counters)
  }

  onRefused(topic: string, cause: RefusalCause, detail: string): void {
    const { environment } = this.#context
    this.#refusals.set(topic, { cause, detail, at: environment.now() })
    this.#metrics.onRefused(topic)
    environment.jobsFailing(topic, detail)
  }

  /** A worker that has started late ends the incident. If it does not match, the next job is refused again. */
  onTopicChanged(topic: string): void {
    if (this.#refusals.get(topic)?.cause === 'no-worker') this.#refusals.delete(topic)
  }

  /** A job that has a long timeout, or that its signal ends, is not refused when its topic is misspelled. */
  tick(): void {
    this.#ticksSinceCheck = (this.#ticksSinceCheck + 1) % TICKS_BETWEEN_CHECKS
    if (this.#ticksSinceCheck > 0) return
    for (const topic of this.#refusals.keys())
      if (this.#recentRefusal(topic) === undefined) this.#refusals.delete(topic)
    const before = this.#withoutWorker
    this.#withoutWorker = new Set()
    for (const [topic, queue] of this.#sender.jobs.describe()) {
      if (waitWithoutWorker(queue) === undefined) continue
      this.#withoutWorker.add(topic)
      if (before.has(topic) && this.#recentRefusal(topic) === undefined)
        this.#context.environment.workerMissing(topic)
    }
  }

  gauges(): Gauges {
    return this.#metrics.gauges(this.#topics())
  }

  /** The topics with problems come first, and then those with warnings. */
  summaries(): JobSummary[] {
    const now = this.#context.environment.now()
    return this.#topics()
      .filter(({ queue, refusal, places }) => queue || refusal || places?.hasHadJobs || places?.hung)
      .map((topic) => summaryOf(topic, now))
      .sort((a, b) => severityOf(b) - severityOf(a) || (a.topic < b.topic ? -1 : 1))
      .slice(0, MAX_LISTED_TOPICS)
  }

  #topics(): JobTopic[] {
    const topics = new Map<string, JobTopic>()
    const add = (fields: JobTopic) => topics.set(fields.topic, { ...topics.get(fields.topic), ...fields })
    for (const topic of this.#refusals.keys()) {
      const refusal = this.#recentRefusal(topic)
      // The queue is freed between rare jobs, so the links are asked.
      if (refusal !== undefined) add({ topic, refusal, hungWorkers: this.#hungWorkersOf(topic) })
    }
    for (const [topic, queue] of this.#sender.jobs.describe())
      add({ topic, queue, hungWorkers: queue.hungWorkers })
    const hung = this.#receiver.inbox.hungHandlers.count()
    for (const [topic, { concurrency: limit, load }] of this.#receiver.responders) {
      const { runningHandlers: taken = 0, hasHadJobs = false } = load ?? {}
      if (hasHadJobs || Number.isFinite(limit))
        add({ topic, places: { taken, limit, hung: hung.get(topic) ?? 0, hasHadJobs } })
    }
    return [...topics.values()]
  }

  #recentRefusal(topic: string): JobRefusal | undefined {
    const refusal = this.#refusals.get(topic)
    return refusal && this.#context.environment.now() - refusal.at < REFUSAL_TTL_MS ? refusal : undefined
  }

  #hungWorkersOf(topic: string): string[] {
    return this.#sender.peers.filter(({ link }) => link?.hungTopics.has(topic)).map(({ name }) => name)
  }
}

function summaryOf(state: JobTopic, now: number): JobSummary {
  const { topic, queue, places } = state
  return {
    topic,
    queue: queue
      ? {
          waitingJobs: queue.waitingJobs,
          oldestWaitMs: Math.round(queue.oldestWaitMs),
          usableWorkers: queue.usableWorkers,
          avoidedWorkers: queue.failingWorkers.length,
        }
      : null,
    places: places
      ? { taken: places.taken, limit: Number.isFinite(places.limit) ? places.limit : null }
      : null,
    findings: findingsOf(state, now),
  }
}

function severityOf({ findings }: JobSummary): number {
  return findings.some(({ level }) => level === 'problem') ? 2 : Math.min(1, findings.length)
}
