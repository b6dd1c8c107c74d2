/** Hundreds of live members on real sockets, while they join, fail, heal a partition, and are replaced. */
import { pushPullPeriod } from '../../src/gossip/table/protocol-rules.ts'
import { LAN } from '../../src/options/defaults.ts'
import { MIN_MEMBERS } from '../../test/support/large/capacity.ts'
import { completionCell, courseOf, gossipEndCell } from '../../test/support/large/cells.ts'
import { hasFirewall } from '../../test/support/large/firewall.ts'
import type { Measurement } from '../../test/support/large/large-cluster.ts'
import type { Kind } from '../../test/support/large/pack.ts'
import { MIN_SETTLE_MS } from '../../test/support/large/rest.ts'
import {
  chooseSystems,
  DEPLOY,
  defaultJoinRate,
  expectedSeconds,
  FLOW,
  LIMITS_MS,
  replacementRate,
  runTrial,
  type Scenario,
  SYSTEMS,
  type Trial,
  type TrialOrder,
} from '../../test/support/large/trial.ts'
import { verdictOn } from '../../test/support/large/verdict.ts'
import { DEFAULT_CONFIGURATION, describeOptions } from '../../test/support/report/configurations.ts'
import type { Cell, Context, Plot, SectionResult, Table } from '../../test/support/report/report.ts'
import { formatCell, formatNumber, spreadOf } from '../../test/support/report/statistics.ts'
import { wrongEntriesPlot } from '../../test/support/report/wrong-entries.ts'
import { checkNames } from '../../test/support/usage.ts'
import { entrantsOf } from '../schedule.ts'

type Order = TrialOrder & { label: string }
type Run = Trial & { order: Order }
type Row = Record<string, Cell>

const FULL = { members: 300, pods: 200, repeats: 3, partitionMs: 36_000 }
const QUICK = { members: MIN_MEMBERS, pods: MIN_MEMBERS, repeats: 1, partitionMs: 12_000 }
const QUICK_IDLE_MS = 2_000
/** A test of the user's size has no time for a whole push/pull period. */
const SHORT_IDLE = { settleMs: MIN_SETTLE_MS, idleMs: 15_000 }

const DEFAULT_SCENARIOS: readonly Scenario[] = [
  'join',
  'burst',
  'event',
  'crash',
  'newcomer',
  'partition',
  'heal',
  'replace',
]
const FIREWALL_SCENARIOS: readonly Scenario[] = ['isolated', 'partition', 'heal']
/** In these, the members with their own process only follow the news. */
const OWN_PROCESS_SCENARIOS: readonly Scenario[] = ['join', 'burst', 'flow', 'deploy']
const OWN_PROCESS_CPU = 'CPU of a standalone member, ms'
const OWN_PROCESS = ', own process'
const IDLE_CPU = 'CPU ms/s'

const TITLES: Record<Scenario, (order: TrialOrder) => string> = {
  join: ({ joinsPerSecond }) => `all join, ${joinsPerSecond} a second`,
  burst: () => 'all join at once',
  idle: (order) =>
    `an idle member, over ${formatNumber(order.idleMs / 1_000)} s${isWholePeriod(order) ? '' : ' before most push/pulls'}`,
  event: () => 'a user event',
  flow: () => `${FLOW.events} user events, ${1_000 / FLOW.intervalMs} a second`,
  crash: () => 'a process is killed',
  newcomer: () => 'one more member joins',
  deploy: () => `${DEPLOY.replacements} members are replaced, one a second`,
  unreachable: () => 'a host is lost',
  isolated: () => 'one member loses all others',
  partition: () => 'each half loses the other',
  heal: ({ partitionMs = 0 }) => `a partition heals after ${partitionMs / 1_000} s`,
  replace: ({ joinsPerSecond }) =>
    `all are replaced, ${formatNumber(replacementRate(joinsPerSecond))} a second`,
}

const isScenario = (name: string): name is Scenario => Object.hasOwn(LIMITS_MS, name)

function isWholePeriod({ idleMs, members }: TrialOrder): boolean {
  return idleMs >= pushPullPeriod(LAN.pushPullInterval, members)
}

function groupBy<Item>(items: readonly Item[], keyOf: (item: Item) => string): [string, Item[]][] {
  return [...new Set(items.map(keyOf))].map((key) => [key, items.filter((item) => keyOf(item) === key)])
}

/** A column that appears only if some try has a value above zero. */
function optional(heading: string, values: readonly number[]): Row {
  return values.some((value) => value > 0) ? { [heading]: spreadOf(values) } : {}
}

function forEachKind(cellsOf: (kind: Kind) => Row): Row {
  return { ...cellsOf('Folkmoot'), ...cellsOf('Serf'), ...cellsOf('previous') }
}

function measurementCells(scenario: Scenario, tries: readonly Measurement[]): Row {
  const spread = (of: (one: Measurement) => number) => spreadOf(tries.map(of))
  const counted = (heading: string, of: (one: Measurement) => number | undefined) =>
    optional(
      heading,
      tries.map((one) => of(one) ?? 0),
    )
  return {
    'complete, s': completionCell(tries),
    'gossip ends, s': gossipEndCell(tries),
    'CPU, s': spread(({ usage }) => usage.cpuMs / 1_000),
    ...(OWN_PROCESS_SCENARIOS.includes(scenario) &&
      counted(OWN_PROCESS_CPU, ({ usage }) => usage.ownProcessCpuMs)),
    ...counted('saturated, s', ({ saturatedMs }) => saturatedMs / 1_000),
    datagrams: spread(({ usage }) => usage.datagrams),
    connections: spread(({ usage }) => usage.connections),
    MB: spread(({ usage }) => usage.bytes / 1e6),
    'falsely failed': spread(({ falseFailures }) => falseFailures.members),
    ...forEachKind((kind) =>
      counted(`reports by ${kind}`, ({ falseFailures }) => falseFailures.reports[kind]),
    ),
    ...counted('late reports', ({ falseFailures }) => falseFailures.lateReports),
    ...forEachKind((leaver) =>
      forEachKind((kind) =>
        counted(
          `leaves seen as failures (${leaver} leaves, ${kind} reports)`,
          ({ failedLeaves }) => failedLeaves?.[leaver]?.[kind],
        ),
      ),
    ),
    ...counted('missing', ({ missing }) => missing),
    ...forEachKind((kind) => counted(`missing at ${kind}`, ({ missingAt }) => missingAt[kind])),
  }
}

function formationCells(runs: readonly Run[]): Row {
  const formations = runs.map(({ formation }) => formation)
  return {
    ...optional(
      'failed joins',
      formations.map(({ failedJoins }) => failedJoins),
    ),
    ...optional(
      'size at first false failure',
      formations.flatMap((one) => one.membersAtFirstFailure ?? []),
    ),
  }
}

function idleRows({ system, label }: Order, runs: readonly Run[]): Row[] {
  const costs = runs.flatMap(({ idle }) => idle)
  const nameOf = ({ kind, isPacked }: Trial['idle'][number]) =>
    `${kind === system ? label : `${label}, ${kind}`}${isPacked ? ', packed' : OWN_PROCESS}`
  return groupBy(costs, nameOf).map(([name, tries]) => ({
    system: name,
    [IDLE_CPU]: spreadOf(tries.map(({ cpuMsPerSecond }) => cpuMsPerSecond)),
    MiB: spreadOf(tries.map(({ mebibytes }) => mebibytes)),
    'datagrams/s': spreadOf(tries.map(({ datagrams }) => datagrams)),
    'bytes/s': spreadOf(tries.map(({ bytes }) => bytes)),
  }))
}

/** The rows of one system. A mixed cluster has a row for each kind of member that is killed or joins. */
function rowsOf(scenario: Scenario, runs: readonly Run[]): Row[] {
  const [{ order }] = runs
  const { system, label } = order
  if (scenario === 'idle') return idleRows(order, runs)
  const has = (one: { scenario: Scenario }) => one.scenario === scenario
  const isFormation = scenario === 'join' || scenario === 'burst'
  return groupBy(
    runs.flatMap(({ measurements }) => measurements.filter(has)),
    ({ subject }) => (subject === undefined || subject === system ? label : `${label}, ${subject}`),
  ).map(([name, tries]) => ({
    system: name,
    tries: tries.length,
    ...measurementCells(scenario, tries),
    ...(isFormation && formationCells(runs.filter(({ measurements }) => measurements.some(has)))),
  }))
}

function clusterTitle({ members, scenarios }: TrialOrder): string {
  return `${formatNumber(members)} members${scenarios.includes('replace') ? ' with pod names and tags' : ''}`
}

/** The tables of the clusters with one title. */
function tablesOf(runs: readonly Run[]): Table[] {
  const [{ order }] = runs
  return Object.keys(LIMITS_MS)
    .filter(isScenario)
    .map((scenario) => {
      const isLeftOut = (run: Run) =>
        run.order.scenarios.includes(scenario) &&
        (scenario === 'idle'
          ? run.idle.length === 0
          : !run.measurements.some((one) => one.scenario === scenario))
      const leftOut = runs.filter(isLeftOut).map((run) => run.order.label)
      return {
        title: `${clusterTitle(order)}: ${TITLES[scenario](order)}`,
        rows: groupBy(runs, (run) => run.order.label).flatMap(([, alike]) => rowsOf(scenario, alike)),
        note:
          leftOut.length === 0
            ? ''
            : `Not measured, because the cluster did not come to rest: ${leftOut.join(', ')}.`,
      }
    })
    .filter(({ rows, note }) => rows.length > 0 || note !== '')
}

function idleSummaryOf({ title, rows }: Table): Row[] {
  const standalone = rows.filter(({ system }) => String(system).endsWith(OWN_PROCESS))
  return [IDLE_CPU, 'MiB', 'bytes/s'].map((column) => ({
    measurement: `${title}, ${column}`,
    ...Object.fromEntries(
      standalone.map((row) => [String(row.system).replace(OWN_PROCESS, ''), row[column]]),
    ),
  }))
}

function summaryOf({ title, rows, note }: Table): Row[] {
  if (rows.some((row) => IDLE_CPU in row)) return idleSummaryOf({ title, rows, note })
  const bySystem = (column: string) => Object.fromEntries(rows.map((row) => [row.system, row[column] ?? '']))
  if (!rows.some((row) => 'complete, s' in row)) return []
  return [
    { measurement: `${title}, s`, ...bySystem('complete, s') },
    ...(rows.some((row) => OWN_PROCESS_CPU in row)
      ? [{ measurement: `${title}, ${OWN_PROCESS_CPU}`, ...bySystem(OWN_PROCESS_CPU) }]
      : []),
    ...(rows.some((row) => formatCell(row['falsely failed']) !== '0')
      ? [{ measurement: `${title}, falsely failed`, ...bySystem('falsely failed') }]
      : []),
  ]
}

function verdictTable(runs: readonly Run[]): Table {
  const verdictsOf = (tries: readonly Run[]) =>
    [...new Set(tries.map((run) => verdictOn(run.measurements, run.isAbandoned)))].join('; ')
  return {
    title: 'Verdict',
    rows: groupBy(runs, ({ order }) => clusterTitle(order)).map(([title, alike]) => ({
      measurement: `${title}: verdict`,
      ...Object.fromEntries(
        groupBy(alike, ({ order }) => order.label).map(([system, tries]) => [system, verdictsOf(tries)]),
      ),
    })),
    note: 'A cluster has held if every member had each result within the limit, and none was falsely failed. On saturated cores, the times are longer than with a host for each member, and a fault can be due to this machine.',
  }
}

/** Of the first size. */
function plotOf(runs: readonly Run[]): Plot {
  const [[title, alike]] = groupBy(runs, ({ order }) => clusterTitle(order))
  const courses = groupBy(alike, ({ order }) => order.label).map(([label, tries]) =>
    courseOf(
      label,
      tries.flatMap(({ measurements }) => measurements),
    ),
  )
  return wrongEntriesPlot(title, courses)
}

function methodOf(runs: readonly Run[], { configurations }: Context): string {
  const has = (is: (order: Order) => boolean) => runs.some(({ order }) => is(order))
  return [
    'Live members on real sockets join a seed in its own process.',
    configurations !== undefined && describeOptions(configurations),
    has(({ system }) => system === 'Serf') && 'Serf has the defaults of its LAN profile.',
    !has(({ options }) => options?.encryptionKeys !== undefined) && 'All members encrypt their traffic.',
    '"Complete" is the time from the last action until every member has the result, and ">" marks a try that reached its limit. CPU time and traffic are totals of all members from the first action until then, and until gossip has ended. A member is falsely failed if one that can reach it reports it as failed. Most members share their process with others, so "CPU of a standalone member" shows what a member costs in a real service. "Saturated" is the time in which a process had more work than it got CPU time for.',
    has(({ scenarios }) => scenarios.includes('idle')) &&
      'The summary has the idle costs of a standalone member.',
    has((order) => order.scenarios.includes('idle')) &&
      (has((order) => !isWholePeriod(order))
        ? 'The idle costs leave out most periodic push/pulls of every system, since the first ones follow a whole period after the start.'
        : 'The idle costs include the push/pulls of a whole period.'),
    has(({ scenarios }) => scenarios.includes('unreachable')) &&
      `A lost host is ${hasFirewall() ? 'cut off by a firewall' : 'a frozen process'}.`,
  ]
    .filter(Boolean)
    .join(' ')
}

function resultOf(runs: readonly Run[], context: Context): SectionResult {
  const tables = groupBy(runs, ({ order }) => clusterTitle(order)).flatMap(([, alike]) => tablesOf(alike))
  const verdicts = verdictTable(runs)
  return {
    title: 'Clusters of live members',
    method: methodOf(runs, context),
    tables: [...tables, verdicts],
    summary: [...verdicts.rows, ...tables.flatMap(summaryOf)],
    plots: runs.length === 0 ? [] : [plotOf(runs)],
    ...(context.configurations && { configurations: context.configurations.map(({ label }) => label) }),
  }
}

/** Folkmoot enters once for each configuration. The other systems take part with the first. */
function entrantsIn(context: Context): Pick<Order, 'system' | 'label' | 'options'>[] {
  const [baseline, ...changed] = context.configurations ?? [DEFAULT_CONFIGURATION]
  return entrantsOf(chooseSystems(context, ['Folkmoot', 'Serf', 'mixed']), context.twice).flatMap(
    (entrant) => [
      { ...entrant, options: baseline.options },
      ...(entrant.label === baseline.label ? changed : []).map(({ label, options }) => ({
        ...entrant,
        label,
        options,
      })),
    ],
  )
}

/** A burst and a replacement each need a cluster of their own. All other scenarios share one. */
function ordersOf(context: Context): Order[] {
  const scope = context.size === 'quick' ? QUICK : FULL
  const scenarios = (context.rows?.filter(isScenario) ?? DEFAULT_SCENARIOS).filter(
    (scenario) => hasFirewall() || !FIREWALL_SCENARIOS.includes(scenario),
  )
  const clusters = groupBy(
    scenarios.filter((scenario) => scenario !== 'replace'),
    (scenario) => String(scenario === 'burst'),
  ).map(([, group]) => group)
  const entrants = entrantsIn(context)
  const ordersAt = (members: number, groups: readonly Scenario[][]): Order[] => {
    const shared = {
      members,
      repeats: context.repeats ?? scope.repeats,
      joinsPerSecond: context.joinsPerSecond ?? defaultJoinRate(members),
      // Members that start together have their push/pulls together, so only a whole period is fair.
      idleMs: scope === QUICK ? QUICK_IDLE_MS : pushPullPeriod(LAN.pushPullInterval, members),
      ...(scope === FULL && context.configurations !== undefined && SHORT_IDLE),
      partitionMs: context.partitionMs ?? scope.partitionMs,
      limitMs: context.limitMs,
    }
    // The systems take turns, so that a change in the machine's speed affects all of them.
    // Each round begins with another one.
    return Array.from({ length: context.tries ?? 1 }, (_, round) => {
      const rotated = entrants.map((_, i) => entrants[(i + round) % entrants.length])
      return groups.flatMap((scenarios) => rotated.map((entrant) => ({ ...shared, scenarios, ...entrant })))
    }).flat()
  }
  const podCounts = scenarios.includes('replace') ? (context.members ?? [scope.pods]) : []
  return [
    ...(context.members ?? [scope.members]).flatMap((members) => ordersAt(members, clusters)),
    ...podCounts.flatMap((members) => ordersAt(members, [['replace']])),
  ]
}

export async function run(context: Context): Promise<SectionResult> {
  checkNames('--rows', context.rows, LIMITS_MS)
  checkNames('--systems', context.systems, SYSTEMS)
  const runs: Run[] = []
  const orders = ordersOf(context)
  for (const order of orders) {
    context.log(
      `${order.members} members, ${order.label}: ${order.scenarios.join(', ')}`,
      expectedSeconds(orders.slice(runs.length)),
    )
    const trial = await runTrial(order)
    runs.push({ ...trial, order })
    context.keep?.(resultOf(runs, context))
    for (const [, tries] of groupBy(trial.measurements, (one) => one.scenario)) {
      const [{ scenario }] = tries
      const cells = Object.entries(measurementCells(scenario, tries))
      context.log(
        `  ${scenario}: ${cells.map(([heading, cell]) => `${heading} = ${formatCell(cell)}`).join('; ')}`,
      )
    }
  }
  return resultOf(runs, context)
}
