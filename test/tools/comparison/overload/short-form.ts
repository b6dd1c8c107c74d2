/** The part of the subject `overload` that a busy machine can decide, for the scenario `regressions`. */
import { inScope } from '../builds.ts'
import { type CompareOptions, compare, type Judged, type Row } from '../compare.ts'
import { NEEDLESS_FAILURES, overloadRows } from './rows.ts'

/** Plays the workloads of a busy responder, and then random ones for as long as `goesOn` returns true. */
export function playShortForm(options: CompareOptions, goesOn = (): boolean => false): Promise<Judged[]> {
  return inScope(async (scope) => {
    const lines: Judged[] = []
    const play = async (row: Row, seed: number): Promise<void> => {
      lines.push(...(await compare({ ...row, histories: 1, maxHistories: 1 }, { ...options, seed })))
    }
    for (const row of overloadRows(scope)) {
      if (row.name.startsWith('overload/busy/')) await play(row, options.seed)
      if (row.name === 'overload/random')
        for (let seed = options.seed; goesOn(); seed++) await play(row, seed)
    }
    return lines.filter(({ figure }) => figure === NEEDLESS_FAILURES)
  })
}

/** The workloads that the baseline answers completely. A run without one has shown nothing. */
export function tellingLines(lines: readonly Judged[]): Judged[] {
  return lines.filter(({ verdict, baseline }) => verdict !== 'undecided' && baseline.includes(0))
}
