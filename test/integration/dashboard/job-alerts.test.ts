/** The alerts, panels and autoscaler's query for jobs, evaluated by promtool. */
import { test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { withoutPromtool } from '../../support/promtool.ts'
import { textOf } from '../docs/pages.ts'
import { type Expectation, evaluate, scraperOf } from './alerts.ts'

const ODD_TOPIC = '번역, "a"={b}\\\n'
const [, DEMAND] = /```promql\n([^`]+)/.exec(textOf('docs/guide/monitoring.md')) ?? []
const { panels }: { panels: { targets: { expr: string }[] }[] } = JSON.parse(
  textOf('docs/reference/grafana-dashboard.json'),
)

const firing = (problem: string) => `ALERTS{alertstate="firing", problem=~"${problem}"}`
const panel = (name: string) =>
  panels
    .flatMap(({ targets }) => targets)
    .find(({ expr }) => expr.includes(`topic_${name}`))
    ?.expr.replaceAll(/\$(job|instance)/g, '.*')
    .replaceAll('$__rate_interval', '4m')

test('a batch only makes an autoscaler grow and shrink, and hung handlers raise the alerts', {
  skip: withoutPromtool,
}, async (t) => {
  const sim = await simulate({ nodes: 1 })
  t.after(() => sim.end())
  const [{ cluster }] = sim.nodes
  const scrape = await sim.settled(scraperOf(cluster))
  const send = (topic: string, count: number, timeout: number) =>
    void Promise.allSettled(Array.from({ length: count }, () => cluster.requestAny(topic, '', { timeout })))
  cluster.subscribe('render', () => new Promise<void>((done) => setTimeout(done, 25_000)), { concurrency: 2 })
  cluster.subscribe(ODD_TOPIC, () => new Promise<void>(() => undefined), { concurrency: 1 })
  const scrapes: string[] = []
  for (let minute = 0; minute <= 6; minute++) {
    if (minute === 1) send('render', 12, 600_000)
    if (minute > 3) send(ODD_TOPIC, 50, 5_000)
    await sim.advance('1m')
    scrapes.push(await sim.settled(scrape()))
  }
  evaluate(t, scrapes, [
    ...[0, 8, 4, 0].flatMap((jobs, minute): Expectation[] => [
      [minute, `(${DEMAND}) == ${jobs}`, true],
      [minute, firing('.*no place|handlers hang'), false],
    ]),
    [1, `${panel('jobs_waiting')} == 6`, true],
    [1, `${panel('jobs_age')} >= 60000`, true],
    [1, `${panel('workers_usable')} == 1`, true],
    [1, `${panel('places_taken')} == ${panel('places_limit')} == 2`, true],
    [6, `${panel('jobs_refused')} > 0`, true],
    [6, `${panel('places_hung')} == 1`, true],
    [6, firing('.*no place'), true],
    [6, firing('handlers hang'), true],
  ])
})
