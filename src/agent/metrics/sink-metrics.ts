/**
 * Metrics as Serf's agent sends them to statsd. Names begin with `serf-agent.` and
 * contain the labels. Counters of a `Cluster` count from its start, so the difference to
 * the last reading is sent.
 */
import type { Metric, MetricLabels } from '../../metrics/metrics.ts'

const PREFIX = 'serf-agent'
/** Only these metrics have the actor in their names, since Serf has no actors. */
const FOLKMOOT_PREFIX = 'folkmoot.'

/** A bucket counts the values up to `atMost` and above the previous bucket. */
interface Bucket {
  readonly atMost: number
  readonly count: number
}

export interface Samples {
  count: number
  sum: number
  /** Approximate, since the buckets limit the resolution. */
  min: number
  max: number
  /** The standard deviation, also approximate. */
  deviation: number
}

/** The value of a gauge, or the increase of a counter or of samples since the last reading. */
export type Reading =
  | { kind: 'gauge'; name: string; value: number }
  | { kind: 'counter'; name: string; value: number }
  | { kind: 'samples'; name: string; value: Samples }

interface Totals {
  kind: 'gauge' | 'counter' | 'samples'
  count: number
  sum: number
  min: number
  max: number
  buckets: Map<number, number>
}

/** Computes the readings for one receiver. It remembers the last totals. */
export class SinkMetrics {
  readonly #hostName: string
  #last = new Map<string, Totals>()

  /**
   * `hostName` becomes a part of the names of gauges, since several machines can send to one
   * statsd. It can be empty.
   */
  constructor(hostName: string) {
    this.#hostName = hostName
  }

  /** Leaves out counters and samples that did not increase. */
  of(metrics: readonly Metric[]): Reading[] {
    const now = this.#totals(metrics)
    const before = this.#last
    this.#last = now
    const found: Reading[] = []
    for (const [name, totals] of now) {
      const { kind, sum } = totals
      const last = before.get(name)
      if (kind === 'gauge') found.push({ kind, name, value: sum })
      // An actor that has restarted counts from 0 again.
      else if (kind === 'counter') {
        const value = last === undefined || sum < last.sum ? sum : sum - last.sum
        if (value > 0) found.push({ kind, name, value })
      } else {
        const value = since(last === undefined || totals.count < last.count ? undefined : last, totals)
        if (value.count > 0) found.push({ kind, name, value })
      }
    }
    return found
  }

  /**
   * Totals by the names for the receiver. Actors that report the same metric of Serf are added up.
   */
  #totals(metrics: readonly Metric[]): Map<string, Totals> {
    const all = new Map<string, Totals>()
    const at = (name: string, kind: Totals['kind']) => {
      const known = all.get(name)
      if (known !== undefined) return known
      const fresh = { kind, count: 0, sum: 0, min: Infinity, max: 0, buckets: new Map<number, number>() }
      all.set(name, fresh)
      return fresh
    }
    for (const metric of metrics) {
      if (metric.type !== 'histogram') {
        const host = metric.type === 'gauge' && this.#hostName !== '' ? [this.#hostName] : []
        for (const { labels, value } of metric.values)
          at(nameOf(host, metric.name, labels), metric.type).sum += value
        continue
      }
      for (const value of metric.values) {
        if (value.count > 0) add(at(nameOf([], metric.name, value.labels), 'samples'), value)
      }
    }
    return all
  }
}

function add(totals: Totals, value: Omit<Totals, 'kind' | 'buckets'> & { buckets: readonly Bucket[] }): void {
  totals.count += value.count
  totals.sum += value.sum
  totals.min = Math.min(totals.min, value.min)
  totals.max = Math.max(totals.max, value.max)
  for (const { atMost, count } of value.buckets)
    totals.buckets.set(atMost, (totals.buckets.get(atMost) ?? 0) + count)
}

/**
 * The samples since the last reading. Single samples are not kept, so their spread is
 * estimated from the buckets.
 */
function since(before: Totals | undefined, now: Totals): Samples {
  const count = now.count - (before?.count ?? 0)
  const sum = now.sum - (before?.sum ?? 0)
  const grown = [...now.buckets]
    .map(([atMost, all]) => ({ atMost, count: all - (before?.buckets.get(atMost) ?? 0) }))
    .filter((bucket) => bucket.count > 0)
    .sort((a, b) => a.atMost - b.atMost)
  if (count <= 1 || grown.length === 0)
    return { count, sum, min: sum / Math.max(1, count), max: sum / Math.max(1, count), deviation: 0 }
  const mean = sum / count
  const middle = (atMost: number) => Math.min(now.max, Math.max(now.min, atMost * 0.75))
  const square = grown.reduce((all, bucket) => all + bucket.count * (middle(bucket.atMost) - mean) ** 2, 0)
  return {
    count,
    sum,
    min: Math.min(mean, Math.max(now.min, grown[0].atMost / 2)),
    max: Math.max(mean, Math.min(now.max, grown[grown.length - 1].atMost)),
    deviation: Math.sqrt(square / (count - 1)),
  }
}

function nameOf(host: readonly string[], name: string, { actor, ...labels }: MetricLabels): string {
  const own = name.startsWith(FOLKMOOT_PREFIX) && actor !== undefined ? [actor] : []
  // As in Serf, the label `name` of `serf.events.name` replaces the last part of the name.
  const part = name.slice(name.lastIndexOf('.') + 1)
  const stem = Object.hasOwn(labels, part) ? name.slice(0, -part.length - 1) : name
  return clean([PREFIX, ...host, stem, ...own, ...Object.values(labels)].join('.'))
}

/** Replaces characters that end a name, a line or a packet by underscores. */
function clean(name: string): string {
  return name.replace(/[\s:|@]/g, '_')
}
