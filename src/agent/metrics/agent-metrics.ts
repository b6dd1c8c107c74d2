/** Metrics of the agent itself, with the names of Serf: clients, requests and runs of scripts. */
import type { HistogramValue, Metric } from '../../metrics/metrics.ts'
import { type HandlerSpec, shownHandler } from '../event-filters.ts'

/** Scripts with metrics of their own. Reloads could add new ones without end. */
const MAX_SCRIPTS = 1_024

interface Runs {
  readonly handler: HandlerSpec
  count: number
  sum: number
  min: number
  max: number
  /** Number of runs by the power of two above their duration in milliseconds. */
  readonly buckets: Map<number, number>
}

export class AgentMetrics {
  readonly #counts = { 'agent.ipc.accept': 0, 'agent.ipc.command': 0 }
  readonly #runs = new Map<string, Runs>()

  /** Counts a client, or a request after the handshake. */
  count(name: 'agent.ipc.accept' | 'agent.ipc.command'): void {
    this.#counts[name] += 1
  }

  /** A script has run for this many milliseconds. */
  onScriptEnded(handler: HandlerSpec, ms: number): void {
    const key = `${shownHandler(handler)}\0${handler.script}`
    const runs = this.#runs.get(key) ?? { handler, count: 0, sum: 0, min: ms, max: ms, buckets: new Map() }
    if (!this.#runs.has(key) && this.#runs.size >= MAX_SCRIPTS) return
    this.#runs.set(key, runs)
    runs.count += 1
    runs.sum += ms
    runs.min = Math.min(runs.min, ms)
    runs.max = Math.max(runs.max, ms)
    const atMost = 2 ** Math.ceil(Math.log2(Math.max(ms, 2 ** -10)))
    runs.buckets.set(atMost, (runs.buckets.get(atMost) ?? 0) + 1)
  }

  /**
   * `isOpen`: whether anybody can read the metrics. Then scripts are named as in the log, since
   * their arguments can contain secrets.
   */
  metrics(isOpen: boolean): Metric[] {
    const { 'agent.ipc.accept': accepted, 'agent.ipc.command': commands } = this.#counts
    const names = new Map<string, number>()
    const nameOf = (handler: HandlerSpec) => {
      if (!isOpen) return handler.script
      const name = shownHandler(handler)
      const count = (names.get(name) ?? 0) + 1
      names.set(name, count)
      return count === 1 ? name : `${name} ${count}`
    }
    const values = [...this.#runs.values()].map((runs) => histogramOf(nameOf(runs.handler), runs))
    return [
      counter('agent.ipc.accept', 'RPC clients that connected.', accepted),
      counter('agent.ipc.command', 'Requests of RPC clients.', commands),
      ...(values.length === 0 ? [] : [invocations(values)]),
    ]
  }
}

function counter(name: string, help: string, value: number): Metric {
  return { name, type: 'counter', help, values: [{ labels: {}, value }] }
}

function invocations(values: HistogramValue[]): Metric {
  return {
    name: 'agent.invoke',
    type: 'histogram',
    help: 'Duration of a handler script, in milliseconds.',
    values,
  }
}

function histogramOf(script: string, { buckets, handler: _, ...runs }: Runs): HistogramValue {
  const sorted = [...buckets].sort(([a], [b]) => a - b).map(([atMost, count]) => ({ atMost, count }))
  const at = (share: number) => {
    let left = share * runs.count
    for (const { atMost, count } of sorted) {
      left -= count
      if (left <= 0) return atMost
    }
    return runs.max
  }
  return { labels: { script }, ...runs, p50: at(0.5), p90: at(0.9), p99: at(0.99), buckets: sorted }
}
