/** A responder at up to ten times its capacity, beside 0.5.0, plain HTTP and NATS. */
import { brokerVersion, isBroker } from '../../test/harness/processes/brokers.ts'
import {
  type Aim,
  aim,
  type Context,
  type Plot,
  type Result,
  type Section,
  type Table,
} from '../../test/harness/report/report.ts'
import { formatCell, formatNumber, median, medianWithin } from '../../test/harness/report/statistics.ts'
import { CLIENTS, HTTP_CONNECTIONS, type SystemName, TIMEOUT_MS } from '../overload/clients.ts'
import { type Cost, measureCost } from '../overload/cost.ts'
import { measureGoodput, PLANS, type Trial } from '../overload/goodput.ts'
import { HANDLERS, type HandlerName } from '../overload/handlers.ts'
import { checkNames } from './messaging.ts'

const SYSTEMS: readonly SystemName[] = ['Folkmoot', '0.5.0', 'HTTP', 'NATS']
const COSTLY: readonly HandlerName[] = ['compute', 'await', 'pool']
const CHEAP: readonly HandlerName[] = ['cheap-sync', 'cheap-async']

/** By load. */
const MIN_GOODPUT_PERCENT: Readonly<Record<number, number | undefined>> = { 2: 90, 10: 70 }
const MAX_CHECK_MS = 250
const MAX_CPU_RATIO = 1.05

/** An empty cell if there was nothing to time. */
const timeCell = (ms: number) => (Number.isNaN(ms) ? '' : ms)

function goodputTable(handler: HandlerName, capacity: number, trials: readonly Trial[]): Table {
  return {
    title: `A handler that ${HANDLERS[handler].title}`,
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
    })),
    note: `Percentages are of the capacity, ${formatNumber(capacity)} requests a second. Health checks and RSS are those of the responder. A check that is open at the end of a trial counts with its age.`,
  }
}

function goodputPlot(handler: HandlerName, trials: readonly Trial[]): Plot {
  return {
    name: `overload-${handler}`,
    title: `Goodput of a handler that ${HANDLERS[handler].title}`,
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

function goodputAims(handler: HandlerName, trials: readonly Trial[]): Aim[] {
  const ours = trials.filter(({ system }) => system === 'Folkmoot')
  if (ours.length === 0) return []
  const refusals = ours.reduce((sum, trial) => sum + (trial.load < 1 ? trial.refusals : 0), 0)
  const slowest = Math.max(...ours.map(({ slowestCheckMs }) => slowestCheckMs))
  return [
    aim(`${handler}: no refusal below the capacity`, String(refusals), refusals === 0),
    ...ours.flatMap(({ load, goodput }) => {
      const wanted = MIN_GOODPUT_PERCENT[load]
      if (wanted === undefined) return []
      const text = `${handler}: goodput of at least ${wanted}% at ${load} times the capacity`
      return aim(text, `${formatNumber(goodput)}%`, goodput >= wanted)
    }),
    aim(
      `${handler}: health checks within ${MAX_CHECK_MS} ms`,
      `${formatNumber(slowest)} ms`,
      slowest <= MAX_CHECK_MS,
    ),
  ]
}

const cpuRatio = ({ ours, theirs }: Cost) => medianWithin(ours.map((value, i) => value / theirs[i]))

function costTable(costs: readonly Cost[]): Table {
  return {
    title: 'CPU time below the capacity',
    rows: costs.map((cost) => ({
      workload: `${cost.handler}, ${cost.load}`,
      'Folkmoot, µs': median(cost.ours),
      '0.5.0, µs': median(cost.theirs),
      ratio: cpuRatio(cost),
      refusals: cost.refusals,
    })),
    note: `For a request, in both processes. The ratio is the median of ${costs[0].ours.length} paired rounds, with its 95% confidence interval.`,
  }
}

function costAim(cost: Cost): Aim {
  const ratio = cpuRatio(cost)
  return aim(
    `${cost.handler}, ${cost.load}: no refusal, and at most ${MAX_CPU_RATIO} times the CPU time of 0.5.0`,
    `${cost.refusals} refusals, ${formatCell(ratio)} times`,
    cost.refusals === 0 && ratio.median <= MAX_CPU_RATIO,
  )
}

async function run({ size, rows, systems, log }: Context): Promise<Result> {
  checkNames('--rows', rows, HANDLERS)
  checkNames('--systems', systems, CLIENTS)
  const isChosen = (handler: HandlerName) => rows?.includes(handler) ?? true
  const names = SYSTEMS.filter(
    (name) => (systems?.includes(name) ?? true) && (!isBroker(name) || brokerVersion(name) !== undefined),
  )
  const plan = PLANS[size]
  const result: Result = {
    name: 'overload',
    title: 'Overload',
    method: `One process sends requests of 200 bytes at a fixed rate, and gives up on each after ${TIMEOUT_MS} ms. Goodput is the rate of responses that arrive in time, in ${plan.windowMs} ms after an overload has lasted ${plan.settleMs} ms. The capacity is the rate of the fastest system in a closed loop. Folkmoot has \`concurrency\` for the pool, and no other option. The peers have no load shedding added: \`node:http\` with ${HTTP_CONNECTIONS} connections of undici, and nats-server ${brokerVersion('NATS') ?? '(not installed)'} with \`request()\`.`,
    tables: [],
    plots: [],
    aims: [],
  }
  for (const handler of COSTLY.filter(isChosen)) {
    log(`overload: ${handler}`)
    const { capacity, trials } = await measureGoodput(handler, names, plan)
    result.tables.push(goodputTable(handler, capacity, trials))
    result.plots.push(goodputPlot(handler, trials))
    result.aims.push(...goodputAims(handler, trials))
  }
  const costs: Cost[] = []
  for (const handler of CHEAP.filter(isChosen)) {
    log(`overload: ${handler}`)
    costs.push(...(await measureCost(handler, size)))
  }
  if (costs.length > 0) result.tables.push(costTable(costs))
  result.aims.push(...costs.map(costAim))
  return result
}

export const overload: Section = { name: 'overload', run }
