/**
 * How the time of an operation grows when the cluster or the input gets ten times as large. Each
 * trial has a process of its own.
 */

import { type Aim, aim, type Context, type Result, type Section } from '../../test/harness/report/report.ts'
import { formatNumber, median, spreadOf } from '../../test/harness/report/statistics.ts'
import { costOf, type Operation } from '../pools/growth-program.ts'

interface Row {
  operation: Operation
  /** The first cell, which the size completes. */
  title: (size: string) => string
  sizes: readonly number[]
  /** The most milliseconds at the largest size. */
  most: number
  /** Whether the work itself grows no faster than the size. */
  isLinear: boolean
}

const ROWS: readonly Row[] = [
  {
    operation: 'list-at-joins',
    title: (size) => `members({ status }) at each of ${size} joins`,
    sizes: [1_000, 10_000, 30_000],
    most: 1_000,
    isLinear: true,
  },
  {
    operation: 'wait',
    title: (size) => `a waitFor() while ${size} members change, longest block`,
    sizes: [1_000, 10_000],
    most: 25,
    isLinear: true,
  },
  {
    operation: 'simulate',
    title: (size) => `simulate() with ${size} nodes`,
    sizes: [20, 200],
    most: 10_000,
    isLinear: false,
  },
  {
    operation: 'queries',
    title: (size) => `100 queries at once to ${size} members`,
    sizes: [1_000, 10_000],
    most: 1_500,
    isLinear: true,
  },
  {
    operation: 'read-member-events',
    title: (size) => `reading ${size} member events that wait`,
    sizes: [10_000, 100_000],
    most: 200,
    isLinear: true,
  },
  {
    operation: 'read-user-events',
    title: (size) => `reading ${size} user events that wait`,
    sizes: [10_000, 100_000],
    most: 200,
    isLinear: true,
  },
  {
    operation: 'refuse',
    title: (size) => `refusing ${size} MB of tags or payload`,
    sizes: [10, 100],
    most: 50,
    isLinear: true,
  },
]
const ROUNDS = 2
const TEN_TIMES = 10
const MAX_GROWTH_RATIO = 12
/** Shorter times count as this many milliseconds for the growth, since they are mostly chance. */
const MIN_TIME_MS = 5

/** The milliseconds of each round by size. */
type Costs = ReadonlyMap<number, readonly number[]>

async function measured(row: Row, context: Context): Promise<Costs> {
  const isQuick = context.size === 'quick'
  const costs = new Map<number, number[]>()
  for (const size of isQuick ? row.sizes.slice(0, 1) : row.sizes) {
    context.log(`growth: ${row.title(formatNumber(size))}`)
    const rounds: number[] = []
    // The simulation plays the same each time.
    for (let i = 0; i < (isQuick || row.operation === 'simulate' ? 1 : ROUNDS); i++)
      rounds.push(await costOf(row.operation, size))
    costs.set(size, rounds)
  }
  return costs
}

async function measuredAll(context: Context): Promise<[Row, Costs][]> {
  const one = async (row: Row): Promise<[Row, Costs]> => [row, await measured(row, context)]
  // A quick run only shows that all trials work.
  if (context.size === 'quick') return Promise.all(ROWS.map(one))
  const all: [Row, Costs][] = []
  for (const row of ROWS) all.push(await one(row))
  return all
}

/**
 * How many times longer it takes than at a tenth of the size; undefined if that was not measured.
 */
function growthAt(size: number, costs: Costs): number | undefined {
  const [now, before] = [costs.get(size), costs.get(size / TEN_TIMES)]
  if (now === undefined || before === undefined) return undefined
  return Math.max(median(now), MIN_TIME_MS) / Math.max(median(before), MIN_TIME_MS)
}

function aimsOf({ title, sizes, most, isLinear }: Row, costs: Costs): Aim[] {
  const aims: Aim[] = []
  for (const [size, rounds] of costs) {
    const name = title(formatNumber(size))
    const growth = growthAt(size, costs)
    if (size === sizes.at(-1)) {
      const time = median(rounds)
      aims.push(aim(`${name}: under ${formatNumber(most)} ms`, `${formatNumber(time)} ms`, time < most))
    }
    if (isLinear && growth !== undefined) {
      const wanted = `${name}: at most ${MAX_GROWTH_RATIO} times as long as for a tenth`
      aims.push(aim(wanted, `${formatNumber(growth)} times`, growth <= MAX_GROWTH_RATIO))
    }
  }
  return aims
}

async function run(context: Context): Promise<Result> {
  const all = await measuredAll(context)
  return {
    name: 'growth',
    title: 'Growth with the size',
    method:
      'One member joins a made-up cluster by one push/pull, or gets a large input. Each time is that of a new process. It is the processor time of the main thread for `members()` at joins, that of the process for `simulate()`, and else the time that passes.',
    tables: [
      {
        title: 'Time at each size',
        rows: all.flatMap(([{ title }, costs]) =>
          [...costs].map(([size, rounds]) => ({
            operation: title(formatNumber(size)),
            ms: spreadOf(rounds),
            'times a tenth of the size': growthAt(size, costs) ?? '',
          })),
        ),
        note: `Times below ${MIN_TIME_MS} ms count as ${MIN_TIME_MS} ms for the growth. In a simulation all nodes get to know each other, so ten times the nodes are a hundred times the work, and only its time has an aim.`,
      },
    ],
    plots: [],
    aims: all.flatMap(([row, costs]) => aimsOf(row, costs)),
  }
}

export const growth: Section = { name: 'growth', run }
