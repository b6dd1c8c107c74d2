/**
 * Hundreds of live members on real sockets, several in each process. `large` compares Folkmoot,
 * Serf's Go library and a mix of both. `largest` finds the size that this machine carries.
 */
import { pushPullPeriod } from '../../src/gossip/table/protocol-rules.ts'
import { LAN } from '../../src/options/defaults.ts'
import {
  type Aim,
  aim,
  type Cell,
  type Context,
  type Result,
  type Section,
  unmeasuredAim,
} from '../../test/harness/report/report.ts'
import { formatNumber } from '../../test/harness/report/statistics.ts'
import { hasFirewall } from '../large/firewall.ts'
import type { Cost } from '../large/idle.ts'
import { JOINS_PER_WAVE, type Outcome } from '../large/large-cluster.ts'
import type { Kind } from '../large/pack.ts'
import {
  type ComparisonOrder,
  compare,
  type Growth,
  grow,
  type System,
  type Trials,
} from '../large/trials.ts'
import { hasSerfLibrary } from '../pools/serf-library-process.ts'

/** Each of the packs needs two members. */
export const MIN_MEMBERS = 12

const FULL = {
  members: 300,
  packs: 4,
  events: 3,
  // Until then, each side's state would make the other side suspect all of its own members.
  partitionMs: LAN.gossipToTheDeadTime,
  limitsMs: {
    form: 100_000,
    repair: 60_000,
    settle: 60_000,
    event: 3_000,
    failure: 25_000,
    partition: 50_000,
    heal: 90_000,
    alone: 800_000,
    all: 1_500_000,
  },
}
/** It suffices on a busy machine. */
const QUICK_LIMIT_MS = 120_000
const QUICK = {
  members: 12,
  packs: 4,
  events: 1,
  partitionMs: 0,
  limitsMs: {
    form: QUICK_LIMIT_MS,
    repair: QUICK_LIMIT_MS,
    settle: QUICK_LIMIT_MS,
    event: QUICK_LIMIT_MS,
    failure: QUICK_LIMIT_MS,
    partition: QUICK_LIMIT_MS,
    heal: QUICK_LIMIT_MS,
    // This one never suffices.
    alone: 3_000,
    all: FULL.limitsMs.all,
  },
}
const MIXED_IDLE_MS = 30_000
const QUICK_IDLE_MS = 2_000

const FULL_GROWTH = { sizes: [500, 750, 1_000], packs: 2, idleMs: 10_000, limitMs: 1_500_000 }
const QUICK_GROWTH = { sizes: [8, 16], packs: 2, idleMs: QUICK_IDLE_MS, limitMs: 4 * QUICK_LIMIT_MS }

const MIN_SPEED_UP = 10
const MAX_COST_RATIO = 1.2

/** Those of `all` that are installed and asked for. */
function chosen<Name extends System>(all: readonly Name[], { systems }: Context): Name[] {
  const unknown = systems?.find((name) => !['Serf', 'Folkmoot', 'mixed'].includes(name))
  if (unknown !== undefined) throw new Error(`no system ${unknown}; there are Serf, Folkmoot and mixed`)
  return all.filter((name) => (systems?.includes(name) ?? true) && (name === 'Folkmoot' || hasSerfLibrary))
}

function withoutFirewall(name: string): Result {
  const why = 'it needs root, `ip` and `nft`'
  return {
    name,
    title: name,
    method: `Not run: ${why}.`,
    tables: [],
    plots: [],
    aims: [unmeasuredAim(name, why)],
  }
}

function timeCell(outcome: Outcome | undefined): Cell {
  if (outcome === undefined) return ''
  const { ms, share } = outcome
  if (share === 1) return ms / 1_000
  return `over ${Math.floor(ms / 1_000)} s (${Math.floor(share * 1_000) / 10}% done)`
}

/** The median, or the slower of the two in the middle. */
function middle(outcomes: readonly Outcome[]): Outcome | undefined {
  return outcomes.toSorted((a, b) => a.ms - b.ms)[outcomes.length >> 1]
}

const crashOf = ({ crashes }: Trials, kind: System) => middle(crashes.filter((crash) => crash.kind === kind))

const costOf = ({ idle }: Pick<Trials, 'idle'>, kind: System, isPacked: boolean): Cost | undefined =>
  idle.costs.find((cost) => cost.kind === kind && cost.isPacked === isPacked)

type Row = readonly [what: string, cell: (trials: Trials) => Cell | undefined]

const TIME_ROWS: readonly Row[] = [
  ['all join, until all list all', ({ formed }) => timeCell(formed)],
  ['an event reaches all', ({ events }) => timeCell(middle(events))],
  ['all detect a killed Folkmoot process', (trials) => timeCell(crashOf(trials, 'Folkmoot'))],
  ['all detect a killed Serf process', (trials) => timeCell(crashOf(trials, 'Serf'))],
  ['all detect an unreachable member', ({ unreachable }) => timeCell(unreachable)],
  ['each half detects the loss of the other', ({ partition }) => timeCell(middle(partition))],
  ['the partition heals, until all list all', ({ healed }) => timeCell(healed)],
  ['one member detects the loss of all others', ({ alone }) => timeCell(alone)],
  ['false failures until the partition heals', ({ falseFailures }) => falseFailures],
  ['false failures while it heals', ({ falseFailuresInHealing }) => falseFailuresInHealing],
]

const IDLE_ROWS: readonly Row[] = [
  ['seconds measured', ({ idle }) => idle.ms / 1_000],
  ['gossip had ended', ({ isSettled }) => (isSettled ? 'yes' : 'no')],
  ['datagrams a second', ({ idle }) => idle.datagrams],
  ['bytes a second', ({ idle }) => idle.bytes],
  ...(['Folkmoot', 'Serf'] as const).flatMap((kind) =>
    [true, false].flatMap((isPacked): Row[] => {
      const who = `${kind}, ${isPacked ? 'packed' : 'own process'}`
      return [
        [`${who}: CPU ms a second`, (trials) => costOf(trials, kind, isPacked)?.cpuMsPerSecond],
        [`${who}: MiB`, (trials) => costOf(trials, kind, isPacked)?.mebibytes],
      ]
    }),
  ),
]

function rowsOf(rows: readonly Row[], all: readonly Trials[]): Record<string, Cell>[] {
  return rows.map(([what, cell]) => ({
    what,
    ...Object.fromEntries(all.map((trials) => [trials.system, cell(trials) ?? ''])),
  }))
}

function speedAim(what: string, ours: Outcome | undefined, theirs: Outcome | undefined): Aim {
  const text = `${what} is detected ${MIN_SPEED_UP} times sooner than by Serf`
  if (ours === undefined || theirs === undefined) return unmeasuredAim(text, 'not tried')
  if (ours.share < 1) return aim(text, String(timeCell(ours)), false)
  const ratio = theirs.ms / ours.ms
  const measured = `${theirs.share < 1 ? 'over ' : ''}${formatNumber(ratio)} times`
  if (theirs.share < 1 && ratio < MIN_SPEED_UP)
    return unmeasuredAim(text, `${measured}: Serf reached the limit`)
  return aim(text, measured, ratio >= MIN_SPEED_UP)
}

function aimsOf(all: readonly Trials[]): Aim[] {
  const [ours, theirs] = ['Folkmoot', 'Serf'].map((name) => all.find(({ system }) => system === name))
  if (ours === undefined || theirs === undefined)
    return [unmeasuredAim('large clusters, compared with Serf', 'it needs both Folkmoot and Serf')]
  const costAim = (what: string, of: (trials: Trials) => number | undefined) => {
    const text = `${what} at most ${MAX_COST_RATIO} times Serf’s`
    if (!ours.isSettled || !theirs.isSettled) return unmeasuredAim(text, 'a cluster was not at rest')
    const ratio = Number(of(ours)) / Number(of(theirs))
    return aim(text, `${formatNumber(ratio)} times`, ratio <= MAX_COST_RATIO)
  }
  return [
    speedAim('a crash', crashOf(ours, 'Folkmoot'), crashOf(theirs, 'Serf')),
    speedAim('the loss of all but one', ours.alone, theirs.alone),
    costAim('idle bytes', ({ idle }) => idle.bytes),
    costAim('idle CPU of a packed member', (trials) => costOf(trials, trials.system, true)?.cpuMsPerSecond),
    costAim('idle CPU of a process', (trials) => costOf(trials, trials.system, false)?.cpuMsPerSecond),
  ]
}

async function runLarge(context: Context): Promise<Result> {
  if (!hasFirewall()) return withoutFirewall('large')
  const isQuick = context.size === 'quick'
  const scope = isQuick ? QUICK : FULL
  const members = context.members ?? scope.members
  // Members that start together have their push/pulls together, so only a whole period is fair.
  const periodMs = isQuick ? QUICK_IDLE_MS : pushPullPeriod(LAN.pushPullInterval, members)
  const idleMs = { Serf: periodMs, Folkmoot: periodMs, mixed: Math.min(periodMs, MIXED_IDLE_MS) }
  // Serf is first, so that its isolated member has the most time.
  const order: ComparisonOrder = {
    ...scope,
    members,
    idleMs,
    systems: chosen(['Serf', 'Folkmoot', 'mixed'], context),
  }
  const all = await compare(order)
  return {
    name: 'large',
    title: `${members} live members`,
    method: `Clusters of Serf’s Go library, of Folkmoot, and of half of each, in turn, with the LAN profile. Four members have their own processes, with Folkmoot’s default threads. The others are packed into ${scope.packs} processes, with one thread each, and Go’s collector at 300%. ${JOINS_PER_WAVE} members join at a time, whenever CPU time is left. A firewall silently drops the packets of unreachable members. The halves of a partition detect it in turn, while the other is suspended, and it heals ${scope.partitionMs / 1_000} s after their gossip has ended.`,
    tables: [
      {
        title: 'Seconds until the last member has the result',
        rows: rowsOf(TIME_ROWS, all),
        note: `The event is the median of ${scope.events}, a kill that of up to three, the loss of a half the slower of two, and the rest is one try. The member that loses all others is Folkmoot’s in the mixed cluster. False failures are members that a member that could reach them declared failed.`,
      },
      {
        title: 'An idle member',
        rows: rowsOf(IDLE_ROWS, all),
        note: 'Means. Bytes include headers and TCP. Only a measurement of a whole push/pull period has its share of push/pulls.',
      },
    ],
    plots: [],
    aims: aimsOf(all),
  }
}

function growthRow(kind: Kind, step: Growth): Record<string, Cell> {
  return {
    members: `${formatNumber(step.members)}, ${kind}`,
    'all list all, s': timeCell(step.formed),
    'gossip had ended': step.isSettled ? 'yes' : 'no',
    'false failures': step.falseFailures,
    'CPU ms a second': costOf(step, kind, true)?.cpuMsPerSecond ?? '',
    MiB: costOf(step, kind, true)?.mebibytes ?? '',
  }
}

function sizeAim(kind: Kind, steps: readonly Growth[], goal: number): Aim {
  const failed = steps.findIndex(({ isSettled, falseFailures }) => !isSettled || falseFailures > 0)
  const carried = failed < 0 ? steps.at(-1) : steps[failed - 1]
  return aim(
    `this machine carries ${formatNumber(goal)} members of ${kind} without false failures`,
    carried === undefined ? `fewer than ${steps[0].members}` : formatNumber(carried.members),
    carried?.members === goal,
  )
}

async function runLargest(context: Context): Promise<Result> {
  if (!hasFirewall()) return withoutFirewall('largest')
  const scope = context.size === 'quick' ? QUICK_GROWTH : FULL_GROWTH
  const all: [Kind, Growth[]][] = []
  for (const kind of chosen(['Folkmoot', 'Serf'], context)) all.push([kind, await grow({ ...scope, kind })])
  return {
    name: 'largest',
    title: 'The largest cluster on this machine',
    method: `One cluster grows by ${scope.packs} processes of packed members at each step, within ${scope.limitMs / 1_000} s in all. A size is carried if all lists become complete, gossip ends, and no member is declared failed until ${scope.idleMs / 1_000} s later.`,
    tables: [
      {
        title: 'A growing cluster',
        rows: all.flatMap(([kind, steps]) => steps.map((step) => growthRow(kind, step))),
        note: 'CPU time and memory are per member, at the end of each step.',
      },
    ],
    plots: [],
    aims: all.map(([kind, steps]) => sizeAim(kind, steps, Math.max(...scope.sizes))),
  }
}

export const large: Section = { name: 'large', run: runLarge }
export const largest: Section = { name: 'largest', run: runLargest }
