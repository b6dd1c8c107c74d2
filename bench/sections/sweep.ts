/** The same measurements at rising member counts: live while the machine carries them, and then simulated. */
import { pushPullPeriod } from '../../src/gossip/table/protocol-rules.ts'
import { LAN } from '../../src/options/defaults.ts'
import { MIN_MEMBERS } from '../../test/support/large/capacity.ts'
import { completionCell } from '../../test/support/large/cells.ts'
import {
  chooseSystems,
  defaultJoinRate,
  expectedSeconds,
  runTrial,
  type Scenario,
  SYSTEMS,
  type Trial,
  type TrialOrder,
} from '../../test/support/large/trial.ts'
import type { Cell, Context, Plot, SectionResult } from '../../test/support/report/report.ts'
import { formatNumber, spreadOf } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { entrantsOf, rotated } from '../schedule.ts'
import { simulate } from '../simulated/scenarios.ts'

const FULL = { sizes: [30, 100, 300, 1_000, 3_000], repeats: 3 }
const QUICK = { sizes: [MIN_MEMBERS], repeats: 1 }
const QUICK_IDLE_MS = 2_000
/** Larger clusters are only simulated. */
const MAX_LIVE_MEMBERS = 2_000
const SIMULATED = 'Folkmoot, simulated'
const SIMULATION_SECONDS_PER_MEMBER = 0.03

const COLUMNS = {
  formed: 'formed, s',
  event: 'event, s',
  crash: 'crash, s',
  falselyFailed: 'falsely failed',
  cpu: 'idle CPU, ms/s',
  bytes: 'idle bytes/s',
} as const

type LiveOrder = TrialOrder & { label: string }

interface Step {
  members: number
  system: string
  /** Whether the cluster formed, and came to rest for all measurements. */
  isCarried: boolean
  cells: Record<string, Cell>
}

function liveStep({ members, label: system, joinsPerSecond }: LiveOrder, trials: readonly Trial[]): Step {
  const all = trials.flatMap(({ measurements }) => measurements)
  const timeOf = (scenario: Scenario) => completionCell(all.filter((one) => one.scenario === scenario))
  const idle = trials.flatMap((trial) => trial.idle.filter(({ isPacked }) => isPacked))
  const cells = {
    'joins/s': joinsPerSecond,
    [COLUMNS.formed]: timeOf('join'),
    [COLUMNS.event]: timeOf('event'),
    [COLUMNS.crash]: timeOf('crash'),
    [COLUMNS.falselyFailed]: spreadOf(
      trials.map(({ measurements }) => Math.max(...measurements.map((one) => one.falseFailures.members))),
    ),
    [COLUMNS.cpu]: spreadOf(idle.map(({ cpuMsPerSecond }) => cpuMsPerSecond)),
    [COLUMNS.bytes]: spreadOf(idle.map(({ bytes }) => bytes)),
  }
  return { members, system, isCarried: trials.every(({ isAbandoned }) => !isAbandoned), cells }
}

async function simulatedStep(members: number): Promise<Step> {
  const { outcomes } = await simulate({
    members,
    timing: 'Folkmoot',
    scenarios: ['rest', 'event', 'kill'],
    tries: 1,
  })
  const [rest, event, kill] = outcomes
  const cells = {
    [COLUMNS.event]: event.durationMs / 1_000,
    [COLUMNS.crash]: kill.durationMs / 1_000,
    [COLUMNS.falselyFailed]: Math.max(...outcomes.map(({ falsePositives }) => falsePositives)),
    [COLUMNS.bytes]: rest.bytes,
  }
  return { members, system: SIMULATED, isCarried: true, cells }
}

function resultOf(steps: readonly Step[]): SectionResult {
  const systems = [...new Set(steps.map(({ system }) => system))]
  const plot = (key: keyof typeof COLUMNS, title: string, y: Plot['y']): Plot => ({
    name: `sweep-${key}`,
    title,
    x: { label: 'members', scale: 'log' },
    y,
    series: systems.map((name) => ({
      name,
      points: steps.flatMap(({ members, system, isCarried, cells }) => {
        const cell = cells[COLUMNS[key]] ?? ''
        return system === name && isCarried && typeof cell !== 'string' ? [{ x: members, y: cell }] : []
      }),
    })),
  })
  const largest = (name: string) => steps.findLast(({ system, isCarried }) => system === name && isCarried)
  const overloads = steps
    .filter(({ isCarried }) => !isCarried)
    .map(
      ({ members, system }) =>
        ` This machine did not carry ${formatNumber(members)} live members of ${system}.`,
    )
  return {
    title: 'Rising member counts',
    method:
      'At each size, a new cluster of live members forms at a fixed rate of joins, rests, spreads user events, and detects killed processes. All its members share this machine. A system stops at the size at which its cluster does not come to rest. Folkmoot then continues in the simulator, which counts no CPU time.',
    tables: [
      {
        title: 'Time until every member has the result, and the cost of a member',
        rows: steps.map(({ members, system, cells }) => ({ members, system, ...cells })),
        note: `">" marks a try that reached its limit. Idle costs are per member. Except in a quick run, those of live members cover one whole push/pull period of a cluster at rest, and are missing if its traffic did not settle. Simulated bytes have no IP headers.${overloads.join('')}`,
      },
    ],
    plots: [
      plot('crash', 'Time until all members detect a crash', { label: 'seconds', scale: 'log' }),
      plot('event', 'Time until an event reaches all members', { label: 'seconds', scale: 'log' }),
      plot('formed', 'Time until all members have joined and list each other', {
        label: 'seconds',
        scale: 'log',
      }),
      plot('cpu', 'CPU time of an idle member', { label: 'milliseconds a second', scale: 'linear' }),
      plot('bytes', 'Traffic of an idle member', { label: 'bytes a second', scale: 'linear' }),
    ],
    summary: [
      {
        measurement: 'largest live cluster that came to rest, members',
        ...Object.fromEntries(
          systems
            .filter((name) => name !== SIMULATED)
            .map((name) => [name, largest(name)?.members ?? 'none']),
        ),
      },
    ],
  }
}

export async function run(context: Context): Promise<SectionResult> {
  checkNames('--systems', context.systems, SYSTEMS)
  const { repeats, ...scope } = context.size === 'quick' ? QUICK : FULL
  const sizes = [...new Set(context.members ?? scope.sizes)].sort((a, b) => a - b)
  const systems = chooseSystems(context, ['Folkmoot', 'Serf'])
  const runs = context.tries ?? 1
  let orders = sizes
    .filter((members) => members <= MAX_LIVE_MEMBERS)
    .flatMap((members, round) =>
      rotated(entrantsOf(systems, context.twice), round).map(
        (entrant): LiveOrder => ({
          ...entrant,
          members,
          scenarios: ['join', 'idle', 'event', 'crash'],
          joinsPerSecond: context.joinsPerSecond ?? defaultJoinRate(members),
          repeats,
          idleMs: context.size === 'quick' ? QUICK_IDLE_MS : pushPullPeriod(LAN.pushPullInterval, members),
          partitionMs: 0,
          limitMs: context.limitMs,
        }),
      ),
    )
  let simulated = systems.includes('Folkmoot') ? sizes.filter((members) => members > MAX_LIVE_MEMBERS) : []
  const secondsLeft = () =>
    simulated.reduce(
      (sum, members) => sum + members * SIMULATION_SECONDS_PER_MEMBER,
      runs * expectedSeconds(orders),
    )
  const steps: Step[] = []
  const add = (step: Step) => {
    steps.push(step)
    context.keep?.(resultOf(steps))
  }
  while (orders.length > 0) {
    const [order] = orders
    context.log(`${formatNumber(order.members)} live members, ${order.label}`, secondsLeft())
    const step = await measureLive(order, runs, context)
    add(step)
    orders = orders.slice(1).filter(({ system }) => step.isCarried || system !== order.system)
    if (!step.isCarried && order.system === 'Folkmoot')
      simulated = sizes.filter((members) => members >= order.members)
  }
  for (; simulated.length > 0; simulated = simulated.slice(1)) {
    context.log(`${formatNumber(simulated[0])} simulated members`, secondsLeft())
    add(await simulatedStep(simulated[0]))
  }
  return resultOf(steps)
}

async function measureLive(order: LiveOrder, runs: number, { log }: Context): Promise<Step> {
  const trials: Trial[] = []
  try {
    while (trials.length < runs && !trials.at(-1)?.isAbandoned) trials.push(await runTrial(order))
  } catch (error) {
    // A machine can also run out of memory or sockets, which ends a process.
    log(`the cluster has crashed: ${error instanceof Error ? error.message : error}`)
    return {
      members: order.members,
      system: order.label,
      isCarried: false,
      cells: { [COLUMNS.formed]: 'crashed' },
    }
  }
  return liveStep(order, trials)
}
