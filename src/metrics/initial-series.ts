/**
 * The series that exist before their first increment. Prometheus sees no increase in a series that
 * begins at 1, so those of the documented alerts and of Grafana's panels must begin at 0.
 */
import type { ActorName } from '../errors/errors.ts'
import type { RequestFailure } from '../errors/links.ts'
import { joinReports, type Report } from '../util/counters.ts'
import { Histogram } from '../util/histogram.ts'
import type { MetricName } from '../util/metric-names.ts'

/** A record, so that the type checker finds a missing reason. */
const REQUEST_FAILURES: Record<RequestFailure, null> = {
  'not-alive': null,
  'no-links': null,
  unreachable: null,
  full: null,
  'no-subscriber': null,
  broken: null,
  timeout: null,
  threw: null,
}

const REFUSALS = ['deadline', 'memory', 'stalled']

/** Named as their actors count them. */
const COUNTERS: Readonly<Record<ActorName | 'main', readonly MetricName[]>> = {
  detector: ['host.stalls', 'probe.started', 'probe.failed', 'memberlist.udp.sent', 'memberlist.tcp.sent'],
  gossip: [
    'serf.member.join',
    'serf.member.left',
    'serf.member.failed',
    'serf.member.flap',
    'serf.events',
    'serf.queries',
    'events.lost',
    'memberlist.tcp.sent',
  ],
  dispatch: [],
  main: [
    'links.messages.gaps',
    'links.requests.sent',
    'links.responses.dropped',
    'links.topic.jobs.refused{topic=other}',
    ...REFUSALS.map((reason): MetricName => `links.requests.refused{reason=${reason}}`),
    ...Object.keys(REQUEST_FAILURES).map((reason): MetricName => `links.requests.failed{reason=${reason}}`),
  ],
}

export function withInitialSeries(actor: ActorName | 'main', report: Report): Report {
  const counters = Object.fromEntries(COUNTERS[actor].map((name) => [name, 0]))
  const initial: Report = { counters, gauges: {}, histograms: {} }
  if (actor === 'detector') initial.histograms['memberlist.probeNode'] = new Histogram().state()
  if (actor === 'main') initial.histograms['links.handler.wait.ms'] = new Histogram().state()
  return joinReports(initial, report)
}
