/** Memory and garbage collection of the process, with the names of Serf's agent. */
import { PerformanceObserver } from 'node:perf_hooks'
import type { Metric } from '../../metrics/metrics.ts'

const gc = { runs: 0, pauseNs: 0 }
let _observer: PerformanceObserver | undefined

/**
 * Metrics of the main thread. The other threads have heaps of their own. Garbage collections are
 * counted from the first call on.
 */
export function processGauges(): Metric[] {
  _observer ??= observed()
  const { rss, heapUsed } = process.memoryUsage()
  return [
    gauge('runtime.alloc_bytes', 'Heap in use on the main thread, in bytes.', heapUsed),
    gauge('runtime.sys_bytes', 'Memory of the process, in bytes.', rss),
    ...count(
      'runtime.total_gc_pause_ns',
      'Time spent in garbage collection on the main thread, in nanoseconds.',
      gc.pauseNs,
    ),
    ...count('runtime.total_gc_runs', 'Garbage collections of the main thread.', gc.runs),
  ]
}

function observed(): PerformanceObserver {
  const started = new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) {
      gc.runs += 1
      gc.pauseNs += Math.round(duration * 1e6)
    }
  })
  started.observe({ entryTypes: ['gc'] })
  return started
}

function gauge(name: string, help: string, value: number): Metric {
  return { name, type: 'gauge', help, values: [{ labels: {}, value }] }
}

/** Serf's agent reports this count as a gauge. The additional counter is for Prometheus. */
function count(name: string, help: string, value: number): Metric[] {
  return [
    gauge(name, help, value),
    { name: `${name}.total`, type: 'counter', help, values: [{ labels: {}, value }] },
  ]
}
