/** The load of the serving process, from its metrics. */
import type { HistogramValue, Metric, MetricValue } from '../metrics/metrics.ts'
import type { JobRecord, MessagingRecord } from './records.ts'

export function messagingRecord(
  metrics: readonly Metric[],
  now: number,
  jobs: readonly JobRecord[] = [],
): MessagingRecord {
  const find = (name: string) => metrics.find((metric) => metric.name === `folkmoot.links.${name}`)
  const valuesOf = (name: string): readonly MetricValue[] => {
    const metric = find(name)
    return metric === undefined || metric.type === 'histogram' ? [] : metric.values
  }
  const total = (name: string) => valuesOf(name).reduce((sum, { value }) => sum + value, 0)
  const waits = find('handler.wait.ms')
  const wait: HistogramValue | undefined = waits?.type === 'histogram' ? waits.values[0] : undefined
  return {
    now,
    requests: total('requests.received'),
    refused: Object.fromEntries(
      valuesOf('requests.refused').map(({ labels, value }) => [labels.reason, value]),
    ),
    droppedResponses: total('responses.dropped'),
    handlerWait: { count: wait?.count ?? 0, sumMs: wait?.sum ?? 0 },
    memory: {
      usedBytes: total('memory.used.bytes'),
      limitBytes: total('memory.limit.bytes'),
      utilization: total('memory.utilization'),
    },
    ...(jobs.length > 0 && { jobs }),
  }
}
