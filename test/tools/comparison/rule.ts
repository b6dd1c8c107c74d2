/** The rule: in no figure is this build worse than the baseline by more than the figure's tolerance. */

/** A figure may be `factor` times as bad as that of the baseline, and `margin` more. */
export interface Limit {
  readonly factor: number
  readonly margin: number
  /** The margin does not apply where the baseline has the value 0. */
  readonly keepsZero?: boolean
}

export interface Tolerance extends Limit {
  readonly isHigherBetter?: true
  /** For an aim that the baseline does not set: the mean of this build may not exceed the margin. */
  readonly isAbsolute?: true
  /**
   * For a figure that depends on chance: means are compared, and at least this share of the histories
   * must be worse. Without it, a single history decides.
   */
  readonly minShare?: number
}

/** The value of a figure in each history. It is undefined where the machine was too busy to measure it. */
export type Series = readonly (number | undefined)[]

export interface AcceptedDifference {
  readonly rows: RegExp
  readonly figure: string
  /** Replaces the factor and the margin of the figure's tolerance, and `keepsZero` if it names that. */
  readonly limit: Limit
  /** An example, as this build / the baseline. */
  readonly measured: string
  readonly reason: string
}

export interface Measurement {
  readonly row: string
  readonly figure: string
  readonly tolerance: Tolerance
  readonly build: Series
  readonly baseline: Series
}

export type Verdict = 'met' | 'accepted' | 'worse' | 'undecided'

export function verdictOf(measurement: Measurement, accepted: readonly AcceptedDifference[]): Verdict {
  const { row, figure, tolerance, build, baseline } = measurement
  if (tolerance.isAbsolute) {
    const mean = meanOf(build)
    if (Number.isNaN(mean)) return 'undecided'
    return mean <= tolerance.margin ? 'met' : 'worse'
  }
  const pairs = pairsOf(build, baseline)
  if (pairs.length === 0) return 'undecided'
  if (!isWorse(pairs, tolerance)) return 'met'
  const isAccepted = accepted.some(
    (entry) =>
      entry.rows.test(row) && entry.figure === figure && !isWorse(pairs, { ...tolerance, ...entry.limit }),
  )
  return isAccepted ? 'accepted' : 'worse'
}

export function meanOf(series: Series): number {
  const values = series.filter((value) => value !== undefined)
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

type Pair = readonly [build: number, baseline: number]

function pairsOf(build: Series, baseline: Series): Pair[] {
  return build.flatMap((value, i): Pair[] => {
    const other = baseline[i]
    return value === undefined || other === undefined ? [] : [[value, other]]
  })
}

function isWorse(pairs: readonly Pair[], tolerance: Tolerance): boolean {
  const { factor, margin, isHigherBetter, keepsZero, minShare } = tolerance
  // In each of these, a higher first value speaks against the build.
  const ordered = isHigherBetter ? pairs.map(([build, baseline]): Pair => [baseline, build]) : pairs
  const exceeds = ([high, low]: Pair): boolean => high > factor * low + (keepsZero && low === 0 ? 0 : margin)
  if (minShare === undefined) return ordered.some(exceeds)
  const worse = ordered.filter(([high, low]) => high > low)
  const means: Pair = [meanOf(ordered.map(([high]) => high)), meanOf(ordered.map(([, low]) => low))]
  return exceeds(means) && worse.length >= minShare * pairs.length
}
