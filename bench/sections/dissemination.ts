/**
 * Latency and cost of events, queries, tags, joins and failure detection among 30 processes:
 * with Folkmoot, with Serf agents, with Serf's Go library, and with agents among
 * members of Folkmoot. Each cluster has its own network namespace.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { hasOwnNetwork } from '../../test/harness/processes/own-network.ts'
import { serfVersion } from '../../test/harness/report/machine.ts'
import {
  type Aim,
  aim,
  type Context,
  type Result,
  type Section,
  type Table,
  unmeasuredAim,
} from '../../test/harness/report/report.ts'
import { formatNumber, median, quantile } from '../../test/harness/report/statistics.ts'
import {
  type Dissemination,
  type DisseminationOrder,
  type Known,
  measureDissemination,
} from '../pools/dissemination.ts'
import type { MemberKind } from '../pools/pool.ts'
import { hasSerfLibrary } from '../pools/serf-library-process.ts'

/** Within `settle` each member has probed all others, and push/pulls have begun. */
const FULL = { count: 30, small: 10, tries: 30, deaths: 5, agents: 3, settle: 40_000, load: 10_000 }
const QUICK = { count: 5, small: 4, tries: 2, deaths: 1, agents: 1, settle: 1_000, load: 1_000 }
/** Milliseconds for each member between the starts of two clusters that run side by side. */
const START = 400
/** Most members are killed once for so many single deaths. Serf needs minutes for it. */
const DEATHS_PER_MASS = 15
/** The same for members that fall silent. */
const DEATHS_PER_SILENCE = 3

/** With the aims in milliseconds. */
const ROWS: readonly (readonly [Known, string, number])[] = [
  ['firstEvent', 'one of the first events reaches all', 30],
  ['event', 'a later event reaches all', 18],
  ['query', 'all have responded to a query', 50],
  ['tags', 'new tags reach all', 30],
  ['join', 'a join reaches all', 30],
  ['death', 'all detect a killed process', 500],
  ['agentDeath', 'a killed `serf agent` among ours', 5_000],
  ['mostKilled', '24 of 30 are killed at once', 3_000],
  ['silence', '8 of 10 become unreachable', 20_000],
]

type Found = Dissemination & Pick<DisseminationOrder, 'kind' | 'agents'>

function timesOf(found: readonly Found[], kind: MemberKind, known: Known): number[] {
  return found.flatMap((one) => (one.kind === kind && one[known]) || [])
}

function cell(times: readonly number[]): string {
  if (times.length === 0) return ''
  const [middle, most] = [median(times), quantile(times, 0.95)].map(formatNumber)
  return `${middle}, ${most} (${times.length})`
}

function tables(found: readonly Found[], kinds: readonly MemberKind[]): Table[] {
  return [
    {
      title: 'Time until every member has the result, ms',
      rows: ROWS.map(([known, what]) => ({
        what,
        ...Object.fromEntries(kinds.map((kind) => [kind, cell(timesOf(found, kind, known))])),
      })),
      note: 'The median, the 95th percentile, and in brackets the number of tries. Everything is timed from the call. Agents acknowledge a query, since they answer by a script alone.',
    },
    {
      title: 'The cost of events',
      rows: found.flatMap(({ kind, loads = [] }) =>
        loads.map(({ rate, datagrams, bytes, cpu }) => ({
          members: kind,
          'events a second': rate,
          'datagrams a second': datagrams,
          'bytes a second': bytes,
          'CPU ms a second': cpu,
        })),
      ),
      note: 'For each member. Bytes are those of the namespace, with headers.',
    },
    {
      title: 'The order of events',
      rows: found.flatMap(({ kind, agents, deliveries = [] }) =>
        deliveries.map(({ rate, inverted, missed }) => ({
          members: agents > 0 ? `${kind} and agents` : kind,
          'events a second': rate,
          '% out of order': 100 * inverted,
          '% missed': 100 * missed,
        })),
      ),
      note: 'Two of ten members send. Half of a mixed cluster are agents, and so is one of its senders. An event is missed if it has not come 5 s after the last one was sent.',
    },
  ]
}

function aims(found: readonly Found[]): Aim[] {
  return ROWS.map(([known, what, most]) => {
    const times = timesOf(found, 'Folkmoot', known)
    const text = `${what}: ${formatNumber(most)} ms`
    if (times.length === 0) return unmeasuredAim(text, 'not tried')
    return aim(text, `${formatNumber(median(times))} ms`, median(times) <= most)
  })
}

async function run({ size, log, withRelease, tries }: Context): Promise<Result> {
  const scope = size === 'quick' ? QUICK : FULL
  const deaths = tries ?? scope.deaths
  const ours: MemberKind[] = withRelease ? ['Folkmoot', 'last release'] : ['Folkmoot']
  const hasSerf = serfVersion() !== undefined
  const kinds = [...ours]
  if (hasSerf) kinds.push('serf agent')
  if (hasSerfLibrary) kinds.push('Serf library')
  const mixed = hasSerf ? ours : []

  const found: Found[] = []
  const orders = (
    trial: DisseminationOrder['trial'],
    of: readonly MemberKind[],
    more: Partial<DisseminationOrder> = {},
  ) => of.map((kind): DisseminationOrder => ({ ...scope, trial, kind, agents: 0, ...more }))
  const measure = async (order: DisseminationOrder) => {
    log(`news: ${order.trial}, ${order.count} of ${order.kind}`)
    try {
      const result = await measureDissemination(order)
      log(`news: ${order.kind}: ${JSON.stringify(result)}`)
      found.push({ ...result, kind: order.kind, agents: order.agents })
    } catch (error) {
      // The other trials are still worth their half hour. The cells of this one stay empty.
      log(`news: ${order.kind} failed: ${error}`)
      process.exitCode = 1
    }
  }
  const inTurn = async (all: readonly DisseminationOrder[]) => {
    for (const order of all) await measure(order)
  }
  // For clusters that wait for timers, and not for a processor.
  const sideBySide = (all: readonly DisseminationOrder[]) =>
    hasOwnNetwork()
      ? Promise.all(all.map((order, i) => sleep(i * START * order.count).then(() => measure(order))))
      : inTurn(all)
  const repeated = (of: readonly MemberKind[], deathsForEach: number) =>
    Array.from({ length: Math.ceil(deaths / deathsForEach) }, () => of).flat()

  const small = { count: scope.small, settle: scope.settle / 4, load: scope.load / 2 }
  const [current, ...others] = kinds
  await inTurn([
    ...orders('messages', ours),
    ...orders('bursts', kinds, small),
    ...orders('bursts', mixed, { ...small, agents: scope.small / 2 }),
    ...orders('deaths', [current], { tries: deaths }),
  ])
  await sideBySide([
    ...orders('deaths', others, { tries: deaths }),
    ...orders('deaths', mixed, { tries: deaths, agents: scope.agents }),
    ...orders('messages', kinds.slice(ours.length)),
  ])
  if (size === 'full') {
    await inTurn(orders('mostKilled', repeated([current], DEATHS_PER_MASS)))
    await sideBySide(orders('mostKilled', repeated(others, DEATHS_PER_MASS)))
    await sideBySide(orders('silence', repeated(kinds, DEATHS_PER_SILENCE), small))
  }
  return {
    name: 'news',
    title: 'Propagation and failure detection',
    method: `${scope.count} processes with the settings of the LAN profile. Members take turns to send events and queries, to change their tags, and to be killed with kill -9 and join again. Silent members are stopped by SIGSTOP. Clusters of Serf, and those whose deaths take seconds, run side by side.`,
    tables: tables(found, kinds),
    plots: [],
    aims: aims(found),
  }
}

export const dissemination: Section = { name: 'news', run }
