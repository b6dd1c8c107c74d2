/** Metrics of the agent itself, with the names of Serf: clients, requests and runs of scripts. */
import { type HistogramValue, histogramValue, type Metric } from '../../metrics/metrics.ts'
import { Histogram } from '../../util/histogram.ts'
import { type HandlerSpec, shownHandler } from '../event-filters.ts'

/** Scripts with metrics of their own. Reloads could add new ones without end. */
const MAX_SCRIPTS = 1_024

export class AgentMetrics {
  readonly #counts = { 'agent.ipc.accept': 0, 'agent.ipc.command': 0 }
  readonly #runs = new Map<string, { readonly handler: HandlerSpec; readonly durations: Histogram }>()

  /** Counts a client, or a request after the handshake. */
  count(name: 'agent.ipc.accept' | 'agent.ipc.command'): void {
    this.#counts[name] += 1
  }

  /** A script has run for this many milliseconds. */
  onScriptEnded(handler: HandlerSpec, ms: number): void {
    const key = `${shownHandler(handler)}\0${handler.script}`
    const runs = this.#runs.get(key) ?? { handler, durations: new Histogram() }
    if (!this.#runs.has(key) && this.#runs.size >= MAX_SCRIPTS) return
    this.#runs.set(key, runs)
    runs.durations.record(ms)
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
    const values = [...this.#runs.values()].map(({ handler, durations }) =>
      histogramValue({ script: nameOf(handler) }, durations.state()),
    )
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
