/**
 * The metrics of jobs by topic. A topic keeps its label for the life of the process, which bounds the
 * number of series. Further topics count as `other`.
 */
import { type Counters, MAX_COUNTED_NAMES } from '../../util/counters.ts'
import type { Gauges } from '../../util/metric-names.ts'
import { printable } from '../../util/printable.ts'
import type { JobTopic } from './job-findings.ts'

const OTHER = 'other'
/** A subscription with `concurrency` may never get a job, so half of the labels are kept for topics that do. */
const MAX_LABELS_WITHOUT_JOBS = MAX_COUNTED_NAMES / 2

const GAUGES = [
  'jobs.waiting',
  'jobs.age',
  'workers.usable',
  'workers.avoided',
  'places.taken',
  'places.limit',
  'places.hung',
] as const
type TopicGauge = (typeof GAUGES)[number]

export class JobMetrics {
  readonly #counters: Counters
  readonly #labels = new Map<string, string>()
  /** Exporters keep the last value of a gauge, so one that was reported returns to 0. */
  readonly #zeros: Gauges = {}

  constructor(counters: Counters) {
    this.#counters = counters
    // Exporters show a metric that appears later only from their second reading.
    for (const name of GAUGES) this.#zeros[`links.topic.${name}{topic=${OTHER}}`] = 0
  }

  onRefused(topic: string): void {
    this.#counters.add(`links.topic.jobs.refused{topic=${this.#labelOf(topic, MAX_COUNTED_NAMES)}}`)
  }

  gauges(topics: readonly JobTopic[]): Gauges {
    const gauges = { ...this.#zeros }
    for (const { topic, queue, places } of topics) {
      if (queue === undefined && places === undefined) continue
      const hasJobs = queue !== undefined || places?.hasHadJobs
      const label = this.#labelOf(topic, hasJobs ? MAX_COUNTED_NAMES : MAX_LABELS_WITHOUT_JOBS)
      const add = (name: TopicGauge, value: number, combine = sum): void => {
        const key = `links.topic.${name}{topic=${label}}` as const
        gauges[key] = combine(gauges[key] ?? 0, value)
        // A caller without jobs does not follow its workers, which does not mean that there are none.
        if (name !== 'workers.usable') this.#zeros[key] = 0
      }
      if (queue !== undefined) {
        this.#counters.add(`links.topic.jobs.refused{topic=${label}}`, 0)
        add('jobs.waiting', queue.waitingJobs)
        add('jobs.age', Math.round(queue.oldestWaitMs), Math.max)
        add('workers.usable', queue.usableWorkers)
        add('workers.avoided', queue.avoidedWorkers.length)
      }
      if (places === undefined) continue
      add('places.taken', places.taken)
      add('places.hung', places.hung)
      if (Number.isFinite(places.limit)) add('places.limit', places.limit)
    }
    return gauges
  }

  #labelOf(topic: string, maxLabels: number): string {
    if (!this.#labels.has(topic) && this.#labels.size < maxLabels) this.#labels.set(topic, printable(topic))
    return this.#labels.get(topic) ?? OTHER
  }
}

function sum(one: number, other: number): number {
  return one + other
}
