/**
 * The metrics of jobs by topic. A topic gets its label with its first job, since another topic may name a
 * user. It keeps the label for the life of the process, which bounds the series. All others count as `other`.
 */
import { type Counters, MAX_COUNTED_NAMES } from '../../util/counters.ts'
import type { Gauges } from '../../util/metric-names.ts'
import { printable } from '../../util/printable.ts'
import type { JobTopic } from './job-findings.ts'

const OTHER = 'other'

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
    this.#counters.add(`links.topic.jobs.refused{topic=${this.#labelOf(topic, true)}}`)
  }

  gauges(topics: readonly JobTopic[]): Gauges {
    const gauges = { ...this.#zeros }
    for (const { topic, queue, places } of topics) {
      if (queue === undefined && places === undefined) continue
      const label = this.#labelOf(topic, queue !== undefined || places?.hasHadJobs === true)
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
        add('workers.avoided', queue.failingWorkers.length)
      }
      if (places === undefined) continue
      add('places.taken', places.taken)
      add('places.hung', places.hung)
      if (Number.isFinite(places.limit)) add('places.limit', places.limit)
    }
    return gauges
  }

  #labelOf(topic: string, hasJobs: boolean): string {
    if (hasJobs && this.#labels.size < MAX_COUNTED_NAMES) this.#labels.set(topic, printable(topic))
    return this.#labels.get(topic) ?? OTHER
  }
}

function sum(one: number, other: number): number {
  return one + other
}
