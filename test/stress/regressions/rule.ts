/** The rule: in no figure is this build worse than the best release by more than the figure's tolerance. */
import type { Release } from '../../support/released.ts'

/** A figure may be `factor` times as bad as that of a release, and `margin` more. */
export interface Tolerance {
  readonly factor: number
  readonly margin: number
  readonly isHigherBetter?: true
  /** For an aim that no release sets: the mean of this build may not exceed the margin. */
  readonly isAbsolute?: true
  /** The margin does not apply where a release has the value 0. */
  readonly keepsZero?: true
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
  readonly figures: readonly string[]
  /** The release that may be better. The build must still match the others. */
  readonly than: Release
  readonly measured: string
  readonly reason: string
}

export interface Measurement {
  readonly row: string
  readonly figure: string
  readonly tolerance: Tolerance
  readonly build: Series
  readonly releases: ReadonlyMap<Release, Series>
}

export type Verdict = 'met' | 'accepted' | 'worse' | 'undecided'

export function verdictOf(measurement: Measurement, accepted: readonly AcceptedDifference[]): Verdict {
  const { row, figure, tolerance, build, releases } = measurement
  if (tolerance.isAbsolute) {
    const mean = meanOf(build)
    if (Number.isNaN(mean)) return 'undecided'
    return mean <= tolerance.margin ? 'met' : 'worse'
  }
  const compared = [...releases]
    .map(([release, series]) => ({ release, pairs: pairsOf(build, series) }))
    .filter(({ pairs }) => pairs.length > 0)
  if (compared.length === 0) return 'undecided'
  const better = compared.filter(({ pairs }) => isWorse(pairs, tolerance))
  if (better.length === 0) return 'met'
  if (isWorse(pairsOf(build, worstOf(measurement)), tolerance)) return 'worse'
  const isAccepted = (release: Release): boolean =>
    accepted.some(({ rows, figures, than }) => than === release && rows.test(row) && figures.includes(figure))
  return better.every(({ release }) => isAccepted(release)) ? 'accepted' : 'worse'
}

export function meanOf(series: Series): number {
  const values = series.filter((value) => value !== undefined)
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** The worst value of any release, in each history. No accepted difference goes beyond it. */
function worstOf({ tolerance, build, releases }: Measurement): Series {
  return build.map((_, i) => {
    const values = [...releases.values()].map((series) => series[i])
    if (!values.every((value) => value !== undefined)) return undefined
    return tolerance.isHigherBetter ? Math.min(...values) : Math.max(...values)
  })
}

type Pair = readonly [build: number, release: number]

function pairsOf(build: Series, release: Series): Pair[] {
  return build.flatMap((value, i): Pair[] => {
    const control = release[i]
    return value === undefined || control === undefined ? [] : [[value, control]]
  })
}

function isWorse(pairs: readonly Pair[], tolerance: Tolerance): boolean {
  const { factor, margin, isHigherBetter, keepsZero, minShare } = tolerance
  // In each of these, a higher first value speaks against the build.
  const ordered = isHigherBetter ? pairs.map(([build, release]): Pair => [release, build]) : pairs
  const exceeds = ([high, low]: Pair): boolean => high > factor * low + (keepsZero && low === 0 ? 0 : margin)
  if (minShare === undefined) return ordered.some(exceeds)
  const worse = ordered.filter(([high, low]) => high > low)
  const means: Pair = [meanOf(ordered.map(([high]) => high)), meanOf(ordered.map(([, low]) => low))]
  return exceeds(means) && worse.length >= minShare * pairs.length
}
