/**
 * Simulated clusters by their size: how fast events spread, when a death is known, the traffic,
 * memory and processor time of a member, and how each grows.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import {
  type Aim,
  aim,
  type Context,
  type Plot,
  type Result,
  type Section,
  type Table,
} from '../../harness/report/report.ts'
import { formatNumber, slopeOf } from '../../harness/report/statistics.ts'
import type { Scale, ScaleOrder } from '../simulated/pool-size.ts'

const SEED = 7
const SCRIPT = fileURLToPath(new URL('../simulated/pool-size.js', import.meta.url))
const run = promisify(execFile)

function orderOf(members: number): ScaleOrder {
  const large = members >= 10_000
  return {
    members,
    seed: SEED,
    events: large ? 3 : 9,
    kills: large ? 1 : 5,
    rest: large ? 5_000 : 30_000,
  }
}

const FULL: readonly ScaleOrder[] = [100, 1_000, 10_000].map(orderOf)
const QUICK: readonly ScaleOrder[] = [
  { ...orderOf(100), events: 3, kills: 2 },
  { ...orderOf(1_000), events: 2, kills: 1, rest: 5_000 },
]

async function measured(order: ScaleOrder): Promise<Scale> {
  const { stdout } = await run(process.execPath, ['--expose-gc', SCRIPT, JSON.stringify(order)])
  // JSON has no Infinity, so null stands for what never came.
  return JSON.parse(stdout, (_key, value) => value ?? Number.POSITIVE_INFINITY)
}

function row(scale: Scale): Table['rows'][number] {
  return {
    members: scale.members,
    'event to half, ms': Math.round(scale.eventHalf),
    'to 99%, ms': Math.round(scale.eventMost),
    'to all, ms': Math.round(scale.eventAll),
    'missed by gossip': scale.missed,
    'death: first failed, ms': Math.round(scale.firstFailed),
    'known to all, ms': Math.round(scale.allFailed),
    'false failures': scale.falsePositives,
    'datagrams a second and member': scale.datagrams,
    'bytes a second and member': scale.bytes,
    'KiB a member': (scale.memory * scale.members) / 1_024,
    'bytes a member that it knows': scale.memory,
    'CPU us a virtual second and member': scale.cpu * 1_000,
  }
}

/**
 * The growth of each number with ten times the members: added to times, and as a factor for all
 * others, by regression over all sizes.
 */
function growth(scales: readonly Scale[]): Table {
  const x = scales.map(({ members }) => Math.log10(members))
  const added = (of: (scale: Scale) => number) =>
    `+ ${formatNumber(Math.round(slopeOf(x, scales.map(of)).slope))} ms`
  const times = (of: (scale: Scale) => number) => {
    const factor = 10 ** slopeOf(x, scales.map(of).map(Math.log10)).slope
    return `x ${factor.toFixed(2)}`
  }
  const rows: [string, string][] = [
    ['event to all', added(({ eventAll }) => eventAll)],
    ['death known to all', added(({ allFailed }) => allFailed)],
    ['datagrams a second and member', times(({ datagrams }) => datagrams)],
    ['bytes a second and member', times(({ bytes }) => bytes)],
    ['bytes that a member keeps', times(({ memory, members }) => memory * members)],
    ['CPU a virtual second, all members', times(({ cpu, members }) => cpu * members)],
  ]
  return {
    title: 'Growth with the cluster',
    rows: rows.map(([figure, grows]) => ({ figure, 'with each ten times of the members': grows })),
    note: 'Times grow as the logarithm of the cluster, memory and work with it.',
  }
}

function plots(scales: readonly Scale[]): Plot[] {
  const plot = (name: string, title: string, label: string, of: (scale: Scale) => number): Plot => ({
    name: `sizes-${name}`,
    title,
    x: { label: 'members', scale: 'log' },
    y: { label, scale: 'linear' },
    series: [{ name: 'Folkmoot', points: scales.map((one) => ({ x: one.members, y: of(one) })) }],
  })
  return [
    plot('event', 'One event to all, by the size of the cluster', 'milliseconds', ({ eventAll }) => eventAll),
    plot(
      'death',
      'A death known to all, by the size of the cluster',
      'milliseconds',
      ({ allFailed }) => allFailed,
    ),
    plot('memory', 'What a member keeps of one that it knows', 'bytes', ({ memory }) => memory),
  ]
}

function aims(scales: readonly Scale[]): Aim[] {
  const { members, eventAll, memory } = scales[scales.length - 1]
  const gib = (memory * members * members) / 2 ** 30
  const count = formatNumber(members)
  return [
    aim(`an event reaches ${count} members within 2.6 s`, `${Math.round(eventAll)} ms`, eventAll <= 2_600),
    aim(`a simulation of ${count} members needs less than 4 GiB`, `${formatNumber(gib)} GiB`, gib < 4),
  ]
}

const METHOD = `Folkmoot’s actors in virtual time with the LAN profile, delays of 0.1 to 1 ms, no loss, and seed ${SEED}. Every member has all three actors and its table of all others. Pools of a thousand and more are made with full tables instead of joins.`

async function runAll(context: Context): Promise<Result> {
  const found: Scale[] = []
  for (const order of context.size === 'quick' ? QUICK : FULL) {
    context.log(`sizes: ${formatNumber(order.members)} members`)
    found.push(await measured(order))
  }
  const table: Table = {
    title: 'Simulated clusters by their size',
    rows: found.map(row),
    note: 'Medians, in virtual time. Memory is what the simulation grows by, after garbage collection. Members of one simulation share names, so a real member keeps more. CPU is that of the simulation.',
  }
  return {
    name: 'sizes',
    title: 'Simulated clusters by their size',
    method: METHOD,
    tables: [table, growth(found)],
    plots: plots(found),
    aims: aims(found),
  }
}

export const poolSize: Section = { name: 'sizes', run: runAll }
