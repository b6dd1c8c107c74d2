/** A responder at up to ten times its capacity, beside plain HTTP and NATS. */
import { brokerVersion, isBroker } from '../../test/support/processes/brokers.ts'
import type { Context, Plot, SectionResult, Table } from '../../test/support/report/report.ts'
import { formatNumber } from '../../test/support/report/statistics.ts'
import { HAS_POSTGRES } from '../../test/support/servers/postgres-server.ts'
import { checkNames } from '../../test/support/usage.ts'
import { CLIENTS, HTTP_CONNECTIONS, type SystemName, TIMEOUT_MS } from '../overload/clients.ts'
import { measureGoodput, PLANS, type Trial } from '../overload/goodput.ts'
import { HANDLERS, type HandlerName, needsPostgres } from '../overload/handlers.ts'
import { PAGE_MS } from '../overload/pages.ts'
import { entrantsOf } from '../schedule.ts'

const SYSTEMS: readonly SystemName[] = ['Folkmoot', 'previous', 'HTTP', 'NATS']
/** Rows with `pageClients` have a table for each number of HTTP clients, and fewer loads. */
const ROWS: Record<string, { handler: HandlerName; pageClients?: readonly number[] }> = {
  compute: { handler: 'compute' },
  await: { handler: 'await' },
  pool: { handler: 'pool' },
  uneven: { handler: 'uneven' },
  'uneven-limited': { handler: 'uneven-limited' },
  postgres: { handler: 'postgres' },
  'postgres-limited': { handler: 'postgres-limited' },
  'compute-http': { handler: 'compute', pageClients: [4, 40] },
  'await-http': { handler: 'await', pageClients: [4, 40] },
}
const LOADS_BESIDE_PAGES = [0.25, 2, 10]

/** An empty cell if there was nothing to time. */
const timeCell = (ms: number) => (Number.isNaN(ms) ? '' : ms)

function goodputTable(subject: string, capacity: number, trials: readonly Trial[]): Table {
  return {
    title: `A ${subject}`,
    rows: trials.map((trial) => ({
      trial: `${trial.system} at ${trial.load}`,
      'sent, %': trial.sent,
      'goodput, %': trial.goodput,
      'refused, %': trial.refused,
      'response, median ms': timeCell(trial.responseMedianMs),
      'response, 99% ms': timeCell(trial.responseP99Ms),
      'refusal, median ms': timeCell(trial.refusalMedianMs),
      'slowest check, ms': trial.slowestCheckMs,
      'peak RSS, MiB': trial.peakMiB,
      ...(trials.some((one) => one.pagesPerSecond > 0) && { 'pages/s': trial.pagesPerSecond }),
    })),
    note: `Percentages are of the capacity, ${formatNumber(capacity)} requests a second. Health checks and RSS are those of the responder. A check that is open at the end of a trial counts with its age.`,
  }
}

function goodputPlot(name: string, subject: string, trials: readonly Trial[]): Plot {
  return {
    name: `overload-${name}`,
    title: `Goodput of a ${subject}`,
    x: { label: 'offered load, as a multiple of the capacity', scale: 'linear' },
    y: { label: 'responses in time, % of the capacity', scale: 'linear' },
    series: [...new Set(trials.map(({ system }) => system))].map((name) => ({
      name,
      points: trials
        .filter(({ system }) => system === name)
        .map(({ load, goodput }) => ({ x: load, y: goodput })),
    })),
  }
}

export async function run(context: Context): Promise<SectionResult> {
  const { size, rows, systems, withRelease, twice, log, keep } = context
  checkNames('--rows', rows, ROWS)
  checkNames('--systems', systems, CLIENTS)
  const isChosen = (row: string) => rows?.includes(row) ?? true
  const names = SYSTEMS.filter(
    (name) =>
      (systems?.includes(name) ?? (name !== 'previous' || withRelease)) &&
      (!isBroker(name) || brokerVersion(name) !== undefined),
  )
  const plan = PLANS[size]
  const summary: Table['rows'] = []
  const result: SectionResult = {
    title: 'Overload',
    method: `One process sends requests of 200 bytes at a fixed rate, and gives up on each after ${TIMEOUT_MS} ms. Goodput is the rate of responses that arrive in time, in ${plan.windowMs} ms after an overload has lasted ${plan.settleMs} ms. The capacity is the rate of the fastest system in a closed loop. HTTP clients request one page of ${PAGE_MS} ms after another from the responder, and the capacity is measured without them. Folkmoot has \`concurrency\` for the imitated pool and where a title says so, and no other option. The peers have no load shedding added: \`node:http\` with ${HTTP_CONNECTIONS} connections of undici, and nats-server ${brokerVersion('NATS') ?? '(not installed)'} with \`request()\`.`,
    tables: [],
    plots: [],
    summary,
  }
  for (const [row, { handler, pageClients = [0] }] of Object.entries(ROWS)) {
    if (needsPostgres(handler) && !HAS_POSTGRES) continue
    for (const clients of isChosen(row) ? pageClients : []) {
      const pages = clients === 0 ? '' : `, beside ${clients} HTTP clients`
      const subject = `handler that ${HANDLERS[handler].title}${pages}`
      const loads = clients === 0 || size === 'quick' ? plan.loads : LOADS_BESIDE_PAGES
      log(`${handler}${pages}`)
      const { capacity, trials } = await measureGoodput(handler, entrantsOf(names, twice), {
        ...plan,
        loads,
        pageClients: clients,
      })
      result.tables.push(goodputTable(subject, capacity, trials))
      result.plots.push(goodputPlot(clients === 0 ? row : `${row}-${clients}`, subject, trials))
      const atTenTimes = trials.filter(({ load }) => load === 10)
      summary.push({
        measurement: `goodput at ten times the capacity (${handler}${pages}), %`,
        ...Object.fromEntries(atTenTimes.map(({ system, goodput }) => [system, goodput])),
      })
      keep?.(result)
    }
  }
  return result
}
