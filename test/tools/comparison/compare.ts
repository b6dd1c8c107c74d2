/** Plays rows of work on a build and on the previous release, and judges each figure. */
import { PREVIOUS_RELEASE, releasedFolder } from '../../support/released.ts'
import { showTable } from '../../support/report/terminal.ts'
import { ACCEPTED_DIFFERENCES } from './accepted.ts'
import type { Build } from './builds.ts'
import { type Measurement, meanOf, type Series, type Tolerance, type Verdict, verdictOf } from './rule.ts'

/** The histories of this seed decide. Among thousands of fresh ones, a few look worse by chance. */
export const FIXED_SEED = 1

export type Figures<Name extends string = string> = Readonly<Record<Name, number | undefined>>

/** Selects the work of a history. */
export interface HistoryKey {
  readonly row: string
  readonly seed: number
  readonly index: number
}

export interface Row {
  /** Its first part is the subject, as in `messages/pipeline/pause`. */
  readonly name: string
  readonly tolerances: Readonly<Record<string, Tolerance>>
  readonly histories: number
  /** While a figure that depends on chance looks worse, the row is played up to this many times. */
  readonly maxHistories: number
  /** Plays one history on each build. `work` describes what was drawn. */
  play(builds: readonly Build[], key: HistoryKey): Promise<{ work: string; figures: readonly Figures[] }>
}

export interface CompareOptions {
  readonly seed: number
  /** The built checkout under test. */
  readonly folder?: string | undefined
  /** Replaces each row's own number. */
  readonly histories?: number | undefined
  /** Ignores the list of accepted differences. */
  readonly isStrict?: boolean
  /** Receives the work and the figures of each history. */
  readonly log?: ((line: string) => void) | undefined
}

export interface Judged extends Measurement {
  readonly verdict: Verdict
}

export async function compare(row: Row, options: CompareOptions): Promise<Judged[]> {
  const { seed, folder, histories = row.histories, isStrict, log } = options
  const builds: Build[] = [
    { isBaseline: false, folder },
    { isBaseline: true, folder: releasedFolder() },
  ]
  const played: (readonly Figures[])[] = []
  const judge = (): Judged[] =>
    Object.entries(row.tolerances).map(([figure, tolerance]) => {
      const [build, baseline] = builds.map((_, i) => played.map((figures) => figures[i][figure]))
      const measurement = { row: row.name, figure, tolerance, build, baseline }
      return { ...measurement, verdict: verdictOf(measurement, isStrict ? [] : ACCEPTED_DIFFERENCES) }
    })
  // The number doubles, since a look after each history would give chance many ways to end the row early.
  for (let count = histories; ; count = Math.min(2 * count, row.maxHistories)) {
    for (let index = played.length; index < count; index++) {
      const { work, figures } = await row.play(builds, { row: row.name, seed, index })
      played.push(figures)
      const values = (name: string): string => figures.map((one) => show([one[name]])).join(' / ')
      const results = Object.keys(row.tolerances).map((name) => `${name} ${values(name)}`)
      log?.(`${row.name}, history ${index} (${work}): ${results.join('; ')}`)
    }
    const judged = judge()
    const isDoubtful = judged.some(
      ({ verdict, tolerance }) =>
        verdict === 'worse' && (tolerance.minShare !== undefined || tolerance.isAbsolute),
    )
    if (!isDoubtful || count >= row.maxHistories) return judged
  }
}

export function tableOf(lines: readonly Judged[]): string {
  const rows = lines.map((line) => ({
    row: line.row,
    figure: line.figure,
    histories: line.build.length,
    'this build': show(line.build),
    [PREVIOUS_RELEASE]: show(line.baseline),
    tolerance: line.tolerance.isAbsolute
      ? `at most ${line.tolerance.margin}`
      : `× ${line.tolerance.factor} + ${line.tolerance.margin}`,
    verdict: line.verdict === 'worse' ? 'WORSE' : line.verdict,
  }))
  return showTable({ title: 'Means of the histories', rows, note: '' })
}

export function show(series: Series): string {
  const mean = meanOf(series)
  return Number.isNaN(mean) ? '-' : String(Number(mean.toFixed(mean < 100 ? 2 : 0)))
}
