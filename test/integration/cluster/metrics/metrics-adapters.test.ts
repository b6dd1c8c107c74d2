/**
 * Adapters for metrics, logs and events, each with the real library: prom-client, OpenTelemetry,
 * pino, and diagnostics channels.
 */

import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { describe, type TestContext, test } from 'node:test'
import {
  AggregationTemporality,
  DataPointType,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import type { ClusterOptions, Metric } from 'folkmoot'
import * as opentelemetry from 'folkmoot/metrics/opentelemetry'
import * as prometheus from 'folkmoot/metrics/prometheus'
import { pino } from 'pino'
import { Counter, type OpenMetricsContentType, type PrometheusContentType, Registry } from 'prom-client'
import { metricsOf } from '../../../../src/metrics/metrics.ts'
import { familyOf } from '../../../../src/metrics/prometheus-text.ts'
import { Counters } from '../../../../src/util/counters.ts'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import {
  checkOpenMetrics,
  checkPrometheusText,
  sampleNames,
  withoutPromtool,
} from '../../../support/promtool.ts'

const lone = (t: TestContext, options: ClusterOptions = {}) =>
  startMember(t, { nodeName: 'lone', ...options })

test('exports all metrics to a registry of prom-client', async (t) => {
  const cluster = await lone(t, { metricLabels: { service: 'a "quoted" one' } })
  const registry = new Registry()
  new Counter({ name: 'hosts_own_total', help: 'of the host', registers: [registry] }).inc()
  const stop = await prometheus.registerMetrics(cluster, registry)
  for (let i = 0; i < 3; i++) await cluster.userEvent('deploy', 'x')
  // Further metrics can appear at any time, and the registry shows each from its second scrape.
  const metrics = await cluster.metrics()
  await registry.metrics()
  const text = await registry.metrics()
  assert.match(text, /# HELP hosts_own_total of the host\n# TYPE hosts_own_total counter\nhosts_own_total 1/)
  assert.match(
    text,
    /# HELP folkmoot_members \w+ [^\n]+\n# TYPE folkmoot_members gauge\nfolkmoot_members\{service="a \\"quoted\\" one",actor="gossip"\} 1\n/,
  )
  assert.match(text, /serf_events_total\{[^}]*actor="gossip"[^}]*\} 3\n/)
  // Each histogram has its buckets and its count.
  const histograms = metrics.filter(({ type }) => type === 'histogram')
  assert.ok(histograms.length > 0)
  for (const { name } of histograms) {
    const plain = name.replaceAll(/\W/g, '_')
    const buckets = [...text.matchAll(new RegExp(`^${plain}_bucket\\{.*le="([^"]+)".*\\} (\\d+)$`, 'gm'))]
    const [, count] = text.match(new RegExp(`^${plain}_count\\{.*\\} (\\d+)$`, 'm')) ?? []
    assert.ok(count !== undefined && buckets.length > 0, name)
  }
  const json = await registry.getMetricsAsJSON()
  assert.equal(new Set(json.map(({ name }) => name)).size, json.length)
  const exported = new Set(json.map(({ name }) => name))
  for (const metric of metrics) assert.ok(exported.has(familyOf(metric).name), metric.name)
  await cluster.shutdown()
  assert.match(await registry.metrics(), /hosts_own_total 1/, 'a closed cluster does not break a scrape')
  stop()
  assert.equal((await registry.metrics()).includes('folkmoot'), false)
})

/**
 * Labels that need care: names that Prometheus does not allow, reserved names, names in use here,
 * and two that become equal.
 */
const LABELS = {
  'service.name': 'a "quoted"\nname\\',
  'my-label': '1',
  'my.label': '2',
  '2nd': 'b',
  '': 'c',
  für: 'd',
  __name__: 'e',
  le: 'f',
  quantile: 'g',
  actor: 'h',
  reason: 'i',
  'node.state': 'j',
}

describe('metrics that promtool reads', {
  skip: withoutPromtool,
}, () => {
  /**
   * The metrics of a member with one event, as one scrape sees them. Which ones there are
   * changes with time.
   */
  const metricsWithEvent = async (t: TestContext) => {
    const cluster = await lone(t, { metricLabels: LABELS })
    await cluster.userEvent('deploy', 'x')
    return cluster.metrics()
  }

  const exported = async (metrics: Metric[], contentType: PrometheusContentType | OpenMetricsContentType) => {
    const registry = new Registry<typeof contentType>()
    registry.setContentType(contentType)
    new Counter({ name: 'hosts_own_total', help: 'of the host', registers: [registry] }).inc()
    await prometheus.registerMetrics({ metrics: async () => metrics }, registry)
    return registry.metrics()
  }

  test('exports any labels in the format of Prometheus', async (t) => {
    const text = await exported(await metricsWithEvent(t), Registry.PROMETHEUS_CONTENT_TYPE)
    checkPrometheusText(text)
    const [, labels] = /^folkmoot_members\{(.*)\} 1$/m.exec(text) ?? []
    assert.equal(
      labels,
      'service_name="a \\"quoted\\"\\nname\\\\",exported_my_label="1",my_label="2",_2nd="b",_="c",f_r="d",_name__="e",' +
        'exported_le="f",exported_quantile="g",exported_actor="h",reason="i",node_state="j",actor="gossip"',
    )
  })

  test('exports the same series in the format of OpenMetrics', async (t) => {
    const metrics = await metricsWithEvent(t)
    const text = await exported(metrics, Registry.OPENMETRICS_CONTENT_TYPE)
    checkOpenMetrics(text)
    assert.match(text, /^serf_events_total\{.* 1$/m)
    const plain = await exported(metrics, Registry.PROMETHEUS_CONTENT_TYPE)
    assert.deepEqual(sampleNames(text), sampleNames(plain))
  })
})

test('keeps its counts when the registry is reset', async (t) => {
  const registry = new Registry()
  const own = new Counter({ name: 'hosts_own_total', help: 'of the host', registers: [registry] })
  own.inc()
  const cluster = await lone(t)
  await cluster.userEvent('deploy', 'x')
  await prometheus.registerMetrics(cluster, registry)
  registry.resetMetrics()
  const text = await registry.metrics()
  assert.match(text, /^hosts_own_total 0$/m)
  assert.match(text, /^serf_events_total\{.*\} 1$/m)
})

/** The buckets of the histogram `turn.ms` in a scrape, by their bound. */
async function scrapedBuckets(durations: readonly number[]): Promise<Map<string, number>> {
  const counters = new Counters()
  for (const ms of durations) counters.observe('turn.ms', ms)
  const registry = new Registry()
  const metrics = async () => metricsOf(new Map([['gossip', counters.report({})]]))
  await prometheus.registerMetrics({ metrics }, registry)
  const text = await registry.metrics()
  assert.match(text, new RegExp(`^folkmoot_turn_ms_count.* ${durations.length}$`, 'm'))
  const lines = text.matchAll(/^folkmoot_turn_ms_bucket\{.*le="(.*)"\} (\d+)$/gm)
  return new Map([...lines].map(([, bound, count]) => [bound, Number(count)]))
}

test('uses the same buckets on all members, so that they can be added', async () => {
  // One member in ten is slow. No other member has a value in its buckets, and no two members
  // have the same values.
  const members = Array.from({ length: 10 }, (_, member) =>
    Array.from({ length: 100 }, (_, i) => (member === 0 ? 500 + i : 1 + member / 3 + i / 40)),
  )
  const scrapes = await Promise.all(members.map(scrapedBuckets))
  for (const scrape of scrapes) assert.deepEqual([...scrape.keys()], [...scrapes[0].keys()])
  // As `histogram_quantile(q, sum by (le) (...))` does: the first bucket with enough values,
  // and linear within it.
  const sums = [...scrapes[0].keys()].map((bound) => ({
    bound: bound === '+Inf' ? Number.POSITIVE_INFINITY : Number(bound),
    count: scrapes.reduce((sum, scrape) => sum + (scrape.get(bound) ?? 0), 0),
  }))
  const sorted = members.flat().sort((a, b) => a - b)
  for (const q of [0.1, 0.5, 0.85, 0.95, 0.99]) {
    const rank = q * sorted.length
    const at = sums.findIndex(({ count }) => count >= rank)
    const [below, bucket] = [sums[at - 1], sums[at]]
    const shown =
      below.bound + ((bucket.bound - below.bound) * (rank - below.count)) / (bucket.count - below.count)
    const exact = sorted[rank - 1]
    assert.ok(shown > exact / 2 && shown < exact * 2, `quantile ${q}: ${shown} for ${exact}`)
  }
})

test('counts lower buckets in each bucket of a histogram', async () => {
  const buckets = [
    { atMost: 1, count: 2 },
    { atMost: 5, count: 3 },
    { atMost: Number.POSITIVE_INFINITY, count: 1 },
  ]
  const values = [{ labels: {}, count: 6, sum: 20, min: 1, max: 9, p50: 3, p90: 8, p99: 9, buckets }]
  const registry = new Registry()
  const metrics = async () => [{ name: 'took', type: 'histogram' as const, help: 'h', values }]
  await prometheus.registerMetrics({ metrics }, registry)
  const lines = (await registry.metrics()).split('\n').filter((line) => line.startsWith('took'))
  const from = lines.indexOf('took_bucket{le="0.5"} 0')
  assert.deepEqual(lines.slice(from, from + 6), [
    'took_bucket{le="0.5"} 0',
    'took_bucket{le="1"} 2',
    'took_bucket{le="2"} 2',
    'took_bucket{le="4"} 2',
    'took_bucket{le="8"} 5',
    'took_bucket{le="16"} 5',
  ])
  assert.deepEqual(lines.slice(-4), [
    'took_bucket{le="1048576"} 5',
    'took_bucket{le="+Inf"} 6',
    'took_sum 20',
    'took_count 6',
  ])
})

test('reads the actors once per scrape', async () => {
  let looks = 0
  const values = [{ labels: { actor: 'gossip' }, value: 1 }]
  const metrics = async () => {
    looks += 1
    await new Promise((resolve) => setImmediate(resolve))
    return ['a', 'b', looks > 1 ? 'late' : 'c'].map((name) => ({
      name,
      type: 'gauge' as const,
      help: 'h',
      values,
    }))
  }
  const registry = new Registry()
  await prometheus.registerMetrics({ metrics }, registry)
  await registry.metrics()
  assert.equal(looks, 2)
  const text = await registry.metrics()
  assert.equal(looks, 3)
  assert.match(text, /late\{actor="gossip"\} 1/)
  assert.doesNotMatch(text, /^c\{/m, 'what is no more has no value')
})

test('exports all metrics to OpenTelemetry', async (t) => {
  const cluster = await lone(t, { metricLabels: { service: 'a' } })
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
  const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 3_600_000 })
  const provider = new MeterProvider({ readers: [reader] })
  t.after(() => provider.shutdown())
  const looks: Metric[][] = []
  const watched = {
    metrics: async () => {
      const metrics = await cluster.metrics()
      looks.push(metrics)
      return metrics
    },
  }
  const meter = provider.getMeter('test')
  const added = t.mock.method(meter, 'addBatchObservableCallback')
  const removed = t.mock.method(meter, 'removeBatchObservableCallback')
  const callbacks = () =>
    added.mock.callCount() - removed.mock.calls.filter(({ arguments: [, of] }) => of.length > 0).length
  const stop = await opentelemetry.registerMetrics(watched, meter)
  for (let i = 0; i < 3; i++) await cluster.userEvent('deploy', 'x')
  await reader.forceFlush()
  exporter.reset()
  await reader.forceFlush()
  const collected = exporter.getMetrics()[0].scopeMetrics.flatMap(({ metrics }) => metrics)
  const of = (name: string) => collected.find(({ descriptor }) => descriptor.name === name)
  const members = of('folkmoot.members')?.dataPoints.map(({ attributes, value }) => [attributes, value])
  assert.deepEqual(members?.[0], [{ service: 'a', actor: 'gossip' }, 1])
  assert.ok(of('serf.events')?.dataPoints.some(({ value }) => value === 3))
  // Metrics that are new since the last collection appear in the next.
  const [known, told] = looks.slice(-2)
  const histograms = told.filter(
    ({ name, type }) => type === 'histogram' && known.some((one) => one.name === name),
  )
  assert.ok(histograms.length > 0)
  for (const { name, values, help } of histograms) {
    const [count, sum] = [of(`${name}.count`), of(`${name}.sum`)]
    assert.ok(count?.dataPointType === DataPointType.SUM && count.isMonotonic)
    assert.equal(count.descriptor.description, help)
    for (const [i, value] of values.entries()) {
      assert.ok('count' in value)
      assert.deepEqual([count?.dataPoints[i].value, sum?.dataPoints[i].value], [value.count, value.sum], name)
    }
    assert.equal(of(`${name}.quantile`)?.dataPoints.length, 5 * values.length, name)
  }
  const before = looks.length
  await reader.forceFlush()
  assert.equal(looks.length, before + 1)
  assert.equal(of('folkmoot.members')?.dataPointType, DataPointType.GAUGE)
  assert.equal(of('serf.events')?.dataPointType, DataPointType.SUM)
  assert.equal(callbacks(), 1, 'whatever instruments came since')
  stop()
  assert.equal(callbacks(), 0)
  await reader.forceFlush()
  assert.equal(looks.length, before + 1)
})

test('registers nothing after it was stopped during a scrape', async () => {
  let look: (metrics: Metric[]) => void = () => undefined
  const found = (name: string): Metric[] => [{ name, type: 'gauge', help: '', values: [] }]
  const late = {
    metrics: () => new Promise<Metric[]>((resolve) => (look = resolve)),
  }
  const registry = new Registry()
  const registering = prometheus.registerMetrics(late, registry)
  look(found('one'))
  const stop = await registering
  const scrape = registry.metrics()
  await new Promise((resolve) => setImmediate(resolve))
  stop()
  look(found('two'))
  assert.match(await scrape, /# HELP one one\n/)
  assert.deepEqual(await registry.getMetricsAsJSON(), [])
})

test('accepts pino as a logger', async (t) => {
  const lines: { level: number; msg: string; from: string }[] = []
  const logger = pino({ level: 'debug' }, { write: (line: string) => lines.push(JSON.parse(line)) })
  const cluster = await lone(t, {
    logger: logger.child({ from: 'folkmoot' }),
    threads: 'one',
  })
  // A member logs a warning when it drops a packet with the label of another cluster.
  const socket = createSocket('udp4')
  t.after(() => socket.close())
  socket.send(Uint8Array.of(244, 1, 120, 0), cluster.localMember().port, '127.0.0.1')
  await eventually('a warning', () => lines.some(({ level }) => level >= 40))
  await cluster.shutdown()
  assert.ok(lines.every(({ msg, from }) => typeof msg === 'string' && msg.length > 0 && from === 'folkmoot'))
})

test('publishes events on diagnostics channels while they have subscribers', async (t) => {
  const cluster = await lone(t)
  const received: unknown[] = []
  const hear = (message: unknown) => received.push(message)
  await Promise.all([once(cluster, 'user-event'), cluster.userEvent('before', 'x')])
  subscribe('folkmoot:user-event', hear)
  t.after(() => unsubscribe('folkmoot:user-event', hear))
  await cluster.userEvent('deploy', 'x')
  await eventually('a message', () => received.length > 0)
  const [message] = received
  assert.equal(Reflect.get(Object(message), 'cluster'), cluster)
  const event = Reflect.get(Object(message), 'event')
  assert.equal(event.name, 'deploy')
  assert.equal(cluster.listenerCount('user-event'), 0)
  unsubscribe('folkmoot:user-event', hear)
  const told = once(cluster, 'user-event')
  await cluster.userEvent('after', 'x')
  await told
  assert.equal(received.length, 1)
})
