/**
 * Sends metrics of the agent to statsd and statsite every second, and prints them to
 * standard error on SIGUSR1.
 */
import { hostname } from 'node:os'
import type { Metric } from '../../metrics/metrics.ts'
import { messageOf } from '../../util/error-text.ts'
import type { AgentConfig } from '../config/config.ts'
import { DUMP_INTERVAL_MS, Intervals } from '../metrics/metrics-dump.ts'
import { SinkMetrics } from '../metrics/sink-metrics.ts'
import { sinkLines } from '../metrics/statsd.ts'
import { type Sink, statsd, statsite } from './statsd.ts'

/**
 * Serf sends every 100 ms what it has collected. Here each report reads the metrics of all actors.
 */
const FLUSH_INTERVAL_MS = 1_000
/**
 * A timer can fire this many milliseconds early. The next one must not be set for the
 * same time again.
 */
const TIMER_SLACK_MS = 50

/** Starts the reports. The returned function ends them. `metrics` reads all metrics. */
export function telemetry(
  config: AgentConfig,
  metrics: () => Promise<readonly Metric[]>,
  logError: (line: string) => void,
): () => void {
  const sinks: Sink[] = []
  for (const [key, address, open] of [
    ['statsd_addr', config.statsdAddr, statsd],
    ['statsite_addr', config.statsiteAddr, statsite],
  ] as const) {
    try {
      if (address !== '') sinks.push(open(address))
    } catch (error) {
      // Serf also runs with an invalid address.
      logError(`agent: ${key} is ignored: ${messageOf(error)}`)
    }
  }
  const endDump = keepForDump(sinks.length === 0 ? '' : hostname(), metrics)
  const sinkMetrics = new SinkMetrics(hostname())
  const timer = setInterval(() => {
    void metrics().then(
      (snapshot) => {
        const lines = sinkLines(sinkMetrics.of(snapshot))
        for (const sink of sinks) sink.send(lines)
      },
      () => undefined,
    )
  }, FLUSH_INTERVAL_MS)
  if (sinks.length === 0) clearInterval(timer)
  return () => {
    clearInterval(timer)
    endDump()
    for (const sink of sinks) sink.close()
  }
}

function keepForDump(hostName: string, metrics: () => Promise<readonly Metric[]>): () => void {
  const sinkMetrics = new SinkMetrics(hostName)
  const intervals = new Intervals()
  let timer: NodeJS.Timeout
  const arm = () => {
    timer = setTimeout(
      poll,
      DUMP_INTERVAL_MS - ((Date.now() + TIMER_SLACK_MS) % DUMP_INTERVAL_MS) + TIMER_SLACK_MS,
    )
  }
  const poll = () => {
    const now = Date.now()
    // As in Go, intervals begin at multiples of their length. The timer can fire a little early.
    const began = new Date(Math.round(now / DUMP_INTERVAL_MS) * DUMP_INTERVAL_MS - DUMP_INTERVAL_MS)
    const at = { began, ended: new Date(now), since: process.uptime() * 1000 }
    void metrics()
      .then(
        (snapshot) => intervals.end(sinkMetrics.of(snapshot), at),
        () => undefined,
      )
      .finally(arm)
  }
  const dump = () => process.stderr.write(intervals.text())
  arm()
  process.on('SIGUSR1', dump)
  return () => {
    clearTimeout(timer)
    process.off('SIGUSR1', dump)
  }
}
