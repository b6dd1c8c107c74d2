import type { Context, Plot, SectionResult, Table } from '../../test/support/report/report.ts'
import { formatNumber } from '../../test/support/report/statistics.ts'
import { type TableCosts, tableCosts } from '../members/large-table.ts'
import {
  type Outcome,
  type Scale,
  type ScaleOrder,
  type Scenario,
  SEED,
  simulate,
} from '../simulated/scenarios.ts'

const FULL = { sizes: [10, 30, 100, 300, 1_000, 10_000], tables: [1_000, 10_000, 100_000] }
const QUICK = { sizes: [10, 30, 100], tables: [1_000] }
const TABLE_SECONDS = 15

interface Plan extends Pick<ScaleOrder, 'scenarios' | 'timing'> {
  maxMembers: number
  /** Expected CPU seconds with 1,000 members. */
  seconds: number
  isRepeated?: boolean
}

/** Serf's timing stands for broadcasts only, because the simulator always has fast failure detection. */
const PLANS: readonly Plan[] = [
  {
    scenarios: ['rest', 'event', 'query', 'join', 'kill'],
    timing: 'Folkmoot',
    maxMembers: 10_000,
    seconds: 45,
    isRepeated: true,
  },
  { scenarios: ['event', 'query', 'join'], timing: 'Serf', maxMembers: 1_000, seconds: 25, isRepeated: true },
  { scenarios: ['rack killed'], timing: 'Folkmoot', maxMembers: 1_000, seconds: 40 },
  { scenarios: ['rack unreachable'], timing: 'Folkmoot', maxMembers: 1_000, seconds: 100 },
  { scenarios: ['rolling restart'], timing: 'Folkmoot', maxMembers: 1_000, seconds: 100 },
  { scenarios: ['partition', 'healing'], timing: 'Folkmoot', maxMembers: 300, seconds: 200 },
]

type Row = Outcome & Pick<ScaleOrder, 'members' | 'timing'>
type Run = Scale & ScaleOrder

function tables(rows: readonly Row[], runs: readonly Run[], costs: readonly TableCosts[]): Table[] {
  const scenarios = [...new Set(rows.map(({ scenario }) => scenario))]
  const serfOf = ({ scenario, members }: Row) =>
    rows.find((row) => row.timing === 'Serf' && row.scenario === scenario && row.members === members)
  const ours = scenarios.flatMap((name) =>
    rows.filter(({ scenario, timing }) => scenario === name && timing === 'Folkmoot'),
  )
  return [
    {
      title: 'Simulated scenarios',
      rows: ours.map((row) => ({
        scenario: row.scenario,
        members: row.members,
        ms: row.scenario === 'rest' ? '' : row.durationMs,
        'ms with Serf’s timing': serfOf(row)?.durationMs ?? '',
        'datagrams/s': row.datagrams,
        'bytes/s': row.bytes,
        'false positives': row.falsePositives,
        'CPU s': row.cpuSeconds,
      })),
      note: 'Virtual time until every member has the result. Traffic is per member, over the scenario and at least a second. A rack is 10% of the members, and a batch of the rolling restart 2%. CPU is that of the simulation.',
    },
    {
      title: 'Cost of the simulation',
      rows: runs
        .filter(({ scenarios }) => scenarios.includes('rest'))
        .map(({ members, cpuSeconds, peakBytes, bytesPerEntry }) => ({
          members,
          'CPU s': cpuSeconds,
          'peak MiB': peakBytes / 2 ** 20,
          'bytes for each pair of members': bytesPerEntry,
        })),
      note: 'From the start through rest, event, query, join and kill. Simulated members share names and tags.',
    },
    {
      title: 'One real member with a large table, CPU ms',
      rows: costs.map(({ members, ownerMs, readyAfterJoinMs, joinMs }) => ({
        members,
        'owner()': ownerMs,
        'members({ ready: true }) after a join': readyAfterJoinMs,
        'a join, all threads': joinMs,
      })),
      note: 'Medians of a warm process. The other members are made up, each with its own address. The join includes 1.2 s at rest.',
    },
  ]
}

function plots(rows: readonly Row[]): Plot[] {
  const plot = (name: string, title: string, scenarios: Scenario[], value: 'durationMs' | 'bytes'): Plot => ({
    name: `sizes-${name}`,
    title,
    x: { label: 'members', scale: 'log' },
    y: { label: value === 'bytes' ? 'bytes a second for each member' : 'milliseconds', scale: 'log' },
    series: (value === 'bytes' ? ['Folkmoot'] : ['Folkmoot', 'Serf'])
      .flatMap((timing) =>
        scenarios.map((scenario) => ({
          name: timing === 'Serf' ? `${scenario}, Serf` : scenario,
          points: rows
            .filter((row) => row.scenario === scenario && row.timing === timing)
            .map((row) => ({ x: row.members, y: row[value] })),
        })),
      )
      .filter(({ points }) => points.length > 0),
  })
  const failures: Scenario[] = [
    'kill',
    'rack killed',
    'rack unreachable',
    'rolling restart',
    'partition',
    'healing',
  ]
  return [
    plot(
      'broadcasts',
      'Time until a broadcast reaches every member',
      ['event', 'query', 'join'],
      'durationMs',
    ),
    plot('failures', 'Time until the member lists have converged', failures, 'durationMs'),
    plot(
      'broadcast-traffic',
      'Traffic at rest and for one broadcast',
      ['rest', 'event', 'query', 'join'],
      'bytes',
    ),
    plot('failure-traffic', 'Traffic during failures and restarts', failures, 'bytes'),
  ]
}

export async function run({ size, log }: Context): Promise<SectionResult> {
  const scope = size === 'quick' ? QUICK : FULL
  const steps = scope.sizes.flatMap((members) =>
    PLANS.filter(({ maxMembers }) => members <= maxMembers).map(
      ({ scenarios, timing, seconds, isRepeated }) => ({
        order: { members, scenarios, timing, tries: isRepeated && members <= 1_000 ? 3 : 1 },
        cost: 1 + (seconds * members) / 1_000,
      }),
    ),
  )
  let secondsLeft = steps.reduce((sum, { cost }) => sum + cost, TABLE_SECONDS * scope.tables.length)
  const runs: Run[] = []
  for (const { order, cost } of steps) {
    log(`${formatNumber(order.members)} members, ${order.timing}: ${order.scenarios.join(', ')}`, secondsLeft)
    runs.push({ ...order, ...(await simulate(order)) })
    secondsLeft -= cost
  }
  const costs: TableCosts[] = []
  for (const members of scope.tables) {
    log(`one real member among ${formatNumber(members)}`)
    costs.push(await tableCosts(members))
  }
  const rows = runs.flatMap(({ outcomes, members, timing }) =>
    outcomes.map((outcome) => ({ ...outcome, members, timing })),
  )
  return {
    title: 'Simulated clusters',
    method: `Folkmoot’s actors in virtual time with the LAN profile, delays of 0.1 to 1 ms, no loss, and seed ${SEED}. Every member has all three actors and a full table. Work takes no virtual time.`,
    tables: tables(rows, runs, costs),
    plots: plots(rows),
  }
}
