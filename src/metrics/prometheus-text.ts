/**
 * Metrics for Prometheus. The adapter for prom-client and the agent's `/metrics` share names,
 * labels and samples. The text format is version 0.0.4.
 */
import type { HistogramValue, Metric, MetricLabels } from './metrics.ts'

/** One line of a scrape. */
interface Sample {
  readonly name: string
  readonly labels: MetricLabels
  readonly value: number
}

/** A metric in a scrape: its samples with one name, type and help. */
export interface Family {
  readonly name: string
  readonly type: string
  readonly help: string
  readonly samples: readonly Sample[]
}

/**
 * The upper bounds of all buckets: every power of two from 2^-10 to 2^20. A histogram also has its
 * empty buckets. Prometheus adds up the buckets of many members by their bounds, and the sum is
 * correct only if all members have the same bounds.
 */
const BUCKET_BOUNDS = Array.from({ length: 31 }, (_, i) => 2 ** (i - 10))

/** A label name that needs no change. */
const PLAIN_LABEL = /^(?!le$|quantile$)[a-zA-Z][a-zA-Z0-9_]*$/

/** Replaces the characters that Prometheus does not allow in names. */
export function cleanName(name: string): string {
  return name.replace(/[^a-zA-Z0-9_]/g, '_')
}

/** The name of a metric in a scrape. Names of counters end in `_total`. */
function familyName({ name, type }: Metric): string {
  const clean = cleanName(name)
  return type === 'counter' && !clean.endsWith('_total') ? `${clean}_total` : clean
}

export function familyOf(metric: Metric, name = familyName(metric)): Family {
  return { name, type: metric.type, help: metric.help || name, samples: samplesOf(metric, name) }
}

function samplesOf(metric: Metric, name: string): Sample[] {
  if (metric.type === 'histogram') return metric.values.flatMap((value) => histogramSamples(name, value))
  return metric.values.map(({ labels, value }) => ({ name, labels: cleanLabels(labels), value }))
}

/** A bucket counts all values up to its bound, also those of lower buckets. */
function histogramSamples(name: string, { labels: given, buckets, sum, count }: HistogramValue): Sample[] {
  const labels = cleanLabels(given)
  const bucketName = `${name}_bucket`
  const bucket = (le: string, value: number) => ({ name: bucketName, labels: { ...labels, le }, value })
  const upTo = (bound: number) =>
    buckets.reduce((total, { atMost, count }) => (atMost <= bound ? total + count : total), 0)
  return [
    ...BUCKET_BOUNDS.map((bound) => bucket(String(bound), upTo(bound))),
    bucket('+Inf', count),
    { name: `${name}_sum`, labels, value: sum },
    { name: `${name}_count`, labels, value: count },
  ]
}

/**
 * Makes label names valid: letters, digits and underscores, without a digit or two underscores at
 * the start. A single invalid name would make Prometheus refuse the whole scrape. A name that a
 * later label or Prometheus itself uses gets `exported_` before it, as Prometheus does.
 */
function cleanLabels(labels: MetricLabels): MetricLabels {
  if (Object.keys(labels).every((name) => PLAIN_LABEL.test(name))) return labels
  const taken = new Set(['le', 'quantile'])
  const clean = Object.entries(labels).reverse()
  for (const label of clean) {
    let name = cleanName(label[0])
      .replace(/^(?=\d|$)/, '_')
      .replace(/^__+/, '_')
    while (taken.has(name)) name = `exported_${name}`
    taken.add(name)
    label[0] = name
  }
  return Object.fromEntries(clean.reverse())
}

export function prometheusText(metrics: readonly Metric[]): string {
  return metrics.map((metric) => familyText(familyOf(metric))).join('')
}

function familyText({ name, type, help, samples }: Family): string {
  const lines = samples.map((sample) => `${sample.name}${labelText(sample.labels)} ${sample.value}\n`)
  return `# HELP ${name} ${escapedHelp(help)}\n# TYPE ${name} ${type}\n${lines.join('')}`
}

function labelText(labels: MetricLabels): string {
  const entries = Object.entries(labels)
  if (entries.length === 0) return ''
  return `{${entries.map(([name, value]) => `${name}="${escaped(value)}"`).join(',')}}`
}

function escaped(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
}

function escapedHelp(help: string): string {
  return help.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}
