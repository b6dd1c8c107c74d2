/** How soon all of 30 processes have an event, a tag change or a query, and detect a crash. */

import { hasSerfLibrary } from '../../test/support/measured/serf-library-process.ts'
import { releasedFolder } from '../../test/support/released.ts'
import { serfVersion } from '../../test/support/report/machine.ts'
import type { Context, Plot, SectionResult } from '../../test/support/report/report.ts'
import { quantile, spreadOf } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import type { MemberKind } from '../members/process-cluster.ts'
import { measurePropagation, type Operation, type PropagationOrder } from '../members/propagation.ts'
import { entrantsOf } from '../schedule.ts'

/** Within `settleMs`, each member has probed all others. */
const FULL = { members: 30, messages: 30, crashes: 21, settleMs: 40_000 }
const QUICK = { members: 5, messages: 2, crashes: 1, settleMs: 1_000 }
/** Serf has no code to compile, so it only needs the gossip about the joins to end. */
const SERF_SETTLE_MS = 15_000

const OPERATIONS: Record<Operation, string> = {
  event: 'a user event reaches all',
  query: 'all respond to a query',
  tags: 'a tag change reaches all',
  crash: 'all detect a killed process',
  rejoin: 'all list it again after a restart',
  'agent-crash': 'all detect a killed Serf agent',
}
const SYSTEMS: Record<string, MemberKind> = {
  Folkmoot: 'Folkmoot',
  previous: 'previous',
  Serf: 'serf agent',
  'Serf-library': 'Serf library',
}

interface Tries {
  system: string
  operation: Operation
  times: number[]
}

const isOperation = (name: string): name is Operation => Object.hasOwn(OPERATIONS, name)
const isSerf = (kind: MemberKind) => kind === 'serf agent' || kind === 'Serf library'

function plotOf(operation: Operation, all: readonly Tries[]): Plot {
  return {
    name: `propagation-${operation}`,
    title: `Time until ${OPERATIONS[operation]}`,
    x: { label: 'percentile of the tries', scale: 'linear' },
    y: { label: 'milliseconds', scale: 'log' },
    series: all
      .filter((tries) => tries.operation === operation)
      .map(({ system, times }) => ({
        name: system,
        points: times.toSorted((a, b) => a - b).map((y, i) => ({ x: (100 * (i + 1)) / times.length, y })),
      })),
  }
}

function resultOf(members: number, measured: readonly Tries[]): SectionResult {
  const groups = Object.keys(OPERATIONS)
    .map((name) => measured.filter(({ operation }) => operation === name))
    .filter((group) => group.length > 0)
  const rows = groups.flat().map(({ operation, system, times }) => ({
    operation: OPERATIONS[operation],
    system,
    tries: times.length,
    'median, ms': spreadOf(times),
    '95%, ms': quantile(times, 0.95),
  }))
  return {
    title: 'Propagation and failure detection',
    method: `${members} processes with the LAN profile take turns to send an event or a query, to change their tags, and to be killed and restarted. Each time runs from the call or the kill until the last member has the result.`,
    tables: [
      {
        title: 'Time until every member has the result',
        rows,
        note: 'Serf agents acknowledge a query, since they can respond only through a script.',
      },
    ],
    plots: [plotOf('event', measured), plotOf('crash', measured)],
    summary: groups.map((group) => ({
      measurement: `${members} processes: ${OPERATIONS[group[0].operation]}, ms`,
      ...Object.fromEntries(group.map(({ system, times }) => [system, spreadOf(times)])),
    })),
  }
}

/** One cluster for each system, and one more with Serf agents among Folkmoot's members. */
function ordersOf({ size, tries, rows, systems, withRelease, twice }: Context): [string, PropagationOrder][] {
  const scope = size === 'quick' ? QUICK : FULL
  const counts = tries === undefined ? {} : { crashes: tries, messages: Math.min(FULL.messages, 3 * tries) }
  const hasAgent = serfVersion() !== undefined
  const isInstalled = (kind: MemberKind) =>
    kind === 'serf agent' ? hasAgent : !isSerf(kind) || hasSerfLibrary
  const chosen = (rows ?? Object.keys(OPERATIONS)).filter(isOperation)
  const names = [...new Set([...(systems ?? ['Folkmoot', 'Serf']), ...(withRelease ? ['previous'] : [])])]
  const installed = names.filter((system) => isInstalled(SYSTEMS[system]))
  return entrantsOf(installed, twice).flatMap(({ system, label }) => {
    const kind = SYSTEMS[system]
    const settleMs = isSerf(kind) ? Math.min(SERF_SETTLE_MS, scope.settleMs) : scope.settleMs
    return [
      chosen.filter((operation) => operation !== 'agent-crash'),
      chosen.filter((operation) => operation === 'agent-crash' && hasAgent && !isSerf(kind)),
    ]
      .filter((operations) => operations.length > 0)
      .map((operations): [string, PropagationOrder] => [
        label,
        { ...scope, ...counts, settleMs, kind, operations },
      ])
  })
}

export async function run(context: Context): Promise<SectionResult> {
  checkNames('--rows', context.rows, OPERATIONS)
  checkNames('--systems', context.systems, SYSTEMS)
  const { members } = context.size === 'quick' ? QUICK : FULL
  const measured: Tries[] = []
  for (const [system, order] of ordersOf(context)) {
    // Its build needs the registry, which the cluster's namespace cannot reach.
    if (order.kind === 'previous') releasedFolder()
    context.log(`${members} processes, ${system}: ${order.operations.join(', ')}`)
    const times = await measurePropagation(order)
    measured.push(...order.operations.map((operation) => ({ system, operation, times: times[operation] })))
    context.keep?.(resultOf(members, measured))
  }
  return resultOf(members, measured)
}
