/** Statistics of measured values. */
import type { Cell, Series, Spread } from './report.ts'

/**
 * The value below which this share (0 to 1) of the values lies; NaN without values. `Infinity`
 * stands for values that never came.
 */
export function quantile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  if (sorted.length === 0) return Number.NaN
  const rank = (sorted.length - 1) * share
  const [below, above] = [sorted[Math.floor(rank)], sorted[Math.ceil(rank)]]
  return below === above ? below : below + (above - below) * (rank % 1)
}

export function median(values: readonly number[]): number {
  return quantile(values, 0.5)
}

/** The median, the lowest and the highest value. */
export function spreadOf(values: readonly number[]): Spread {
  return { median: median(values), low: quantile(values, 0), high: quantile(values, 1), tries: values.length }
}

/** The median, and its 95% confidence interval by the sign test. */
export function medianWithin(values: readonly number[]): Spread {
  const sorted = [...values].sort((a, b) => a - b)
  const n = sorted.length
  const rank = Math.max(0, Math.floor(n / 2 - 0.98 * Math.sqrt(n)))
  return { median: median(values), low: sorted[rank], high: sorted[n - 1 - rank] }
}

/**
 * The ratios of pairs that were measured in turn, so that other work on the machine affects both.
 */
export function ratios(ours: readonly number[], theirs: readonly number[]): Spread {
  return spreadOf(ours.slice(0, theirs.length).map((value, i) => value / theirs[i]))
}

/** Measurements of Folkmoot and Serf, taken in turn. */
export interface Runs<Measured> {
  ours: Measured[]
  theirs: Measured[]
  /** Of Folkmoot's second entry, if it has one. */
  again?: Measured[]
}

/** One value of each run. */
export function valuesOf<Name extends string>(runs: readonly Record<Name, number>[], what: Name): number[] {
  return runs.map((run) => run[what])
}

/** Both as lines of a plot, with their spread. */
export function pairOfSeries<Name extends string>(
  all: ReadonlyMap<number, Runs<Record<Name, number>>>,
  what: Name,
): Series[] {
  const line = (name: string, whose: 'ours' | 'theirs') => ({
    name,
    points: [...all].map(([x, runs]) => ({ x, y: spreadOf(valuesOf(runs[whose], what)) })),
  })
  return [line('Folkmoot', 'ours'), line('Serf', 'theirs')]
}

const HOUR = 3_600_000

/**
 * The slope of the regression line through the points, and its standard error, which is infinite
 * for fewer than three points.
 */
export function slopeOf(x: readonly number[], y: readonly number[]): { slope: number; error: number } {
  const n = x.length
  const mean = (values: readonly number[]) => values.reduce((sum, value) => sum + value, 0) / n
  const [meanX, meanY] = [mean(x), mean(y)]
  const spread = x.reduce((sum, value) => sum + (value - meanX) ** 2, 0)
  if (n < 2 || spread === 0) return { slope: 0, error: Number.POSITIVE_INFINITY }
  const slope = x.reduce((sum, value, i) => sum + (value - meanX) * (y[i] - meanY), 0) / spread
  const rest = x.reduce((sum, value, i) => sum + (y[i] - meanY - slope * (value - meanX)) ** 2, 0)
  return { slope, error: n < 3 ? Number.POSITIVE_INFINITY : Math.sqrt(rest / (n - 2) / spread) }
}

/** The growth of memory in bytes per hour, with its standard error. */
export function growthOf(samples: readonly { at: number; bytes: number }[]): {
  perHour: number
  error: number
} {
  const { slope, error } = slopeOf(
    samples.map(({ at }) => at / HOUR),
    samples.map(({ bytes }) => bytes),
  )
  return { perHour: slope, error }
}

/** The number or the median in a cell; undefined for a text. */
export function medianOf(cell: Cell): number | undefined {
  if (typeof cell === 'string') return undefined
  return typeof cell === 'number' ? cell : cell.median
}

/** A number with about three significant digits, and with commas between thousands. */
export function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return '-'
  if (Number.isInteger(value)) return value.toLocaleString('en')
  return value.toLocaleString('en', { maximumFractionDigits: decimals(Math.abs(value)) })
}

function decimals(size: number): number {
  if (size >= 100) return 0
  if (size >= 10) return 1
  return size >= 0.1 ? 2 : 4
}

export function formatCell(cell: Cell): string {
  if (typeof cell === 'string') return cell
  if (typeof cell === 'number') return formatNumber(cell)
  if (!(cell.low < cell.high)) return formatNumber(cell.median)
  return `${formatNumber(cell.median)} (${formatNumber(cell.low)} to ${formatNumber(cell.high)})`
}
