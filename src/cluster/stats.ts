/** `stats()`, `metrics()` and `history()`. */

import { type ActorName, InvalidArgument } from '../errors/errors.ts'
import type { MissingSeed } from '../mail/commands.ts'
import type { HistoryEntry } from '../mail/history-entry.ts'
import { withInitialSeries } from '../metrics/initial-series.ts'
import { type Metric, type MetricLabels, metricsOf } from '../metrics/metrics.ts'
import { flatten, joinReports, type Report } from '../util/counters.ts'
import type { Ask } from './actor-client.ts'

/** Counters and gauges by name, of each actor. */
export interface Stats {
  readonly detector: Readonly<Record<string, number>>
  readonly gossip: Readonly<Record<string, number>>
  readonly dispatch: Readonly<Record<string, number>>
  /** The links of this process. */
  readonly links: Readonly<Record<string, number>>
  /**
   * The values of `serf info`, under Serf's names. `coordinate_resets` is there only with
   * coordinates.
   */
  readonly serf: Readonly<Record<string, number | string>>
}

/** Values of gossip that Serf has under the same names. */
const SERF_STATS = [
  'members',
  'failed',
  'left',
  'member_time',
  'event_time',
  'query_time',
  'intent_queue',
  'event_queue',
  'query_queue',
]

export class ClusterStats {
  readonly #ask: Ask
  readonly #linksReport: () => Report
  readonly #addOns = new Set<() => Report>()

  constructor(ask: Ask, linksReport: () => Report) {
    this.#linksReport = linksReport
    this.#ask = ask
  }

  add(report: () => Report): () => void {
    this.#addOns.add(report)
    return () => this.#addOns.delete(report)
  }

  async stats(): Promise<Stats> {
    const reports = await this.#collectReports('stats')
    const [detector, gossip, dispatch] = [reports.detector, reports.gossip, reports.dispatch].map(flatten)
    const serf: Record<string, number | string> = { encrypted: gossip.keys > 0 ? 'true' : 'false' }
    for (const name of SERF_STATS) serf[name] = gossip[name]
    serf.health_score = detector['memberlist.health.score']
    if ('coordinate_resets' in detector) serf.coordinate_resets = detector.coordinate_resets
    return { detector, gossip, dispatch, links: flatten(this.#linksReport()), serf }
  }

  /** The last changes of a member, oldest first; of all members for an empty name. */
  async history(name: string): Promise<HistoryEntry[]> {
    if (typeof name !== 'string') throw new InvalidArgument('history: the name must be a string')
    return await this.#ask('history', { type: 'history', name })
  }

  async missingSeeds(): Promise<readonly MissingSeed[]> {
    return (await this.#ask('stats', { type: 'metrics', of: 'gossip' })).missingSeeds ?? []
  }

  async metrics(labels: MetricLabels, isShared: boolean): Promise<Metric[]> {
    const { detector, gossip, dispatch } = await this.#collectReports('metrics')
    const reports = new Map<ActorName, Report>([
      ['detector', withInitialSeries('detector', detector)],
      ['gossip', withInitialSeries('gossip', gossip)],
      ['dispatch', withInitialSeries('dispatch', dispatch)],
    ])
    const metrics = metricsOf(reports, labels)
    const ofMember = isShared ? metrics.map((metric): Metric => ({ ...metric, shared: true })) : metrics
    const main = [...this.#addOns].reduce((all, report) => joinReports(all, report()), this.#linksReport())
    const ofProcess = metricsOf(new Map([['main', withInitialSeries('main', main)]]), labels)
    return [...ofMember, ...ofProcess].sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  async #collectReports(call: string): Promise<Record<ActorName, Report>> {
    const [detector, gossip, dispatch] = await Promise.all([
      this.#ask(call, { type: 'metrics', of: 'detector' }),
      this.#ask(call, { type: 'metrics', of: 'gossip' }),
      this.#ask(call, { type: 'metrics', of: 'dispatch' }),
    ])
    return { detector, gossip, dispatch }
  }
}
