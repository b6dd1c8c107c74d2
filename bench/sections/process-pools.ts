/**
 * Clusters of real processes, one of Folkmoot members and one of Serf agents: the time until all
 * list each other, the cost of a member at rest, and the times in which events and deaths become
 * known. Each cluster has its own network namespace.
 */
import { cpus } from 'node:os'
import { hasNamespaces } from '../../harness/processes/own-network.ts'
import { serfVersion } from '../../harness/report/machine.ts'
import {
  type Aim,
  aim,
  type Context,
  type Result,
  type Section,
  unmeasuredAim,
} from '../../harness/report/report.ts'
import { formatNumber, median, spreadOf } from '../../harness/report/statistics.ts'
import type { MemberKind, Times } from '../pools/pool.ts'
import { type Trial, type TrialOrder, trial } from '../pools/trial.ts'

const FULL = { count: 30, settle: 5_000, rest: 30_000, events: 10, kills: 4 }
const QUICK = { count: 5, settle: 1_000, rest: 2_000, events: 1, kills: 1 }
const SECONDS = 60
const MOST_EVENT_RATIO = 1.1
const MOST_DETECTION_DELAY = 500
/** If the load per processor was higher before a trial, its times are not judged. */
const BUSY = 2

/** The time at this place in the order; Infinity if it never came. */
function timeOf(times: Times, place: number): number {
  return times[place] ?? Number.POSITIVE_INFINITY
}

interface Figures {
  formed: number
  eventHalf: number[]
  eventAll: number[]
  firstFailed: number[]
  allFailed: number[]
}

function figuresOf({ count, atOnce, formed, events, deaths }: Trial): Figures {
  return {
    formed: timeOf(formed, count - 1),
    eventHalf: events.map((times) => timeOf(times, Math.ceil(count / 2) - 1)),
    eventAll: events.map((times) => timeOf(times, count - 1)),
    firstFailed: deaths.map((times) => timeOf(times, 0)),
    allFailed: deaths.map((times) => timeOf(times, count - atOnce - 1)),
  }
}

function tables(trials: readonly Trial[]): Result['tables'] {
  const all = trials.map((one) => ({ one, members: `${one.count}, ${one.kind}`, figures: figuresOf(one) }))
  return [
    {
      title: 'Forming a cluster, and at rest',
      rows: all.map(({ members, one, figures }) => ({
        members,
        'all see all, ms': figures.formed,
        'CPU s a minute, at first': one.cpu,
        'CPU s a minute, later': one.cpuLater,
        'datagrams sent a second': one.datagrams / SECONDS,
        'bytes a minute': one.bytes,
        'MiB a process': one.memory,
      })),
      note: 'CPU and memory are medians of the members. CPU is taken again after the events and deaths. Datagrams and bytes are those of the namespace, by the kernel’s count, divided by the members.',
    },
    {
      title: 'An event, and a death',
      rows: all.map(({ members, figures }) => ({
        members,
        'event to half, ms': spreadOf(figures.eventHalf),
        'event to all, ms': spreadOf(figures.eventAll),
        'kill -9 to the first failed, ms': spreadOf(figures.firstFailed),
        'to the last, ms': spreadOf(figures.allFailed),
      })),
      note: 'Members take turns to send an event. It is timed from when the first member heard of it.',
    },
  ]
}

function aims(trials: readonly Trial[]): Aim[] {
  const [ours, theirs] = trials
  const what = [
    'CPU at rest not above the agent’s, from the first minute on',
    `an event reaches all within ${MOST_EVENT_RATIO} times the agent’s time`,
    `a death is known to all within ${MOST_DETECTION_DELAY / 1_000} s of the agent’s time`,
  ]
  if (theirs === undefined) return what.map((one) => unmeasuredAim(one, 'there is no serf here'))
  const [a, b] = [figuresOf(ours), figuresOf(theirs)]
  const isBusy = Math.max(ours.load, theirs.load) > BUSY * cpus().length
  const timed = (one: string, measured: string, isMet: boolean) =>
    isBusy && !isMet ? unmeasuredAim(one, `${measured}, on a busy machine`) : aim(one, measured, isMet)
  const [ourEvent, theirEvent] = [median(a.eventAll), median(b.eventAll)]
  const [ourDeath, theirDeath] = [median(a.allFailed), median(b.allFailed)]
  return [
    aim(
      what[0],
      `${formatNumber(ours.cpu)} s a minute against ${formatNumber(theirs.cpu)}`,
      ours.cpu <= theirs.cpu,
    ),
    timed(
      what[1],
      `${formatNumber(ourEvent)} ms against ${formatNumber(theirEvent)}`,
      ourEvent <= MOST_EVENT_RATIO * theirEvent,
    ),
    timed(
      what[2],
      `${formatNumber(ourDeath)} ms against ${formatNumber(theirDeath)}`,
      ourDeath <= theirDeath + MOST_DETECTION_DELAY,
    ),
  ]
}

async function run(context: Context): Promise<Result> {
  const scope = context.size === 'quick' ? QUICK : FULL
  const kinds: MemberKind[] = serfVersion() === undefined ? ['Folkmoot'] : ['Folkmoot', 'serf agent']
  const trials: Trial[] = []
  for (const kind of kinds) {
    const order: TrialOrder = { kind, ...scope }
    context.log(`pools: ${order.count} of ${kind}`)
    trials.push(await trial(order))
  }
  const where = hasNamespaces()
    ? ''
    : ' There are no namespaces here (they take root and `ip`), so traffic was not counted.'
  return {
    name: 'pools',
    title: 'Pools of processes',
    method: `All members start alone, then all join the first at once. ${scope.settle / 1000} s later CPU and traffic are taken for ${scope.rest / 1000} s. Then come events, and deaths by kill -9 of one member in fifteen at a time. Settings are those of the LAN profile.${where}`,
    tables: tables(trials),
    plots: [],
    aims: aims(trials),
  }
}

export const processPools: Section = { name: 'pools', run }
