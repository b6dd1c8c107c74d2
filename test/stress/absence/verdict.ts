/** Judges the runs, and sums them up in the table. */

import { type Case, nameOf } from './cases.ts'
import {
  DOUBLED,
  type Feature,
  type Finding,
  HARMS,
  REORDERED,
  REPORTED,
  REVIVED,
  SILENT,
  STUCK,
} from './feature.ts'
import { type Line, Run } from './history.ts'

const COLUMNS = [SILENT, REPORTED, DOUBLED, REORDERED, REVIVED, STUCK]

export interface Row {
  readonly feature: string
  readonly played: Case
  readonly calls: number
  readonly findings: readonly Finding[]
  /** From the start of the first call that has failed to the last failure. */
  readonly failingMs: number
  /** Whether harm breaks a rule. */
  readonly isPromised: boolean
}

export function judge(played: Case, features: readonly Feature[], lines: readonly Line[]): Row[] {
  const run = new Run(lines, played.seconds)
  return features.map(({ name, audit, safeSeconds = Number.POSITIVE_INFINITY }) => {
    const findings = [...audit(run.entriesOf(name), run)]
    const calls = [...run.calls.values()].filter(({ feature }) => feature === name)
    for (const { id, process, at, settled } of calls) {
      if (settled === undefined && run.isRunning(process))
        findings.push([STUCK, `call ${id} has not settled`])
      if (settled?.error !== undefined && !settled.isStale && at > run.recoveredAt)
        findings.push([STUCK, settled.error])
    }
    if (!calls.some(({ settled }) => settled !== undefined && settled.error === undefined))
      findings.push([STUCK, 'no call has succeeded'])
    const times = calls.flatMap(({ at, settled }) => (settled?.error === undefined ? [] : [at, settled.at]))
    const failingMs = times.length === 0 ? 0 : Math.max(...times) - Math.min(...times)
    return {
      feature: name,
      played,
      calls: calls.length,
      findings,
      failingMs,
      isPromised: played.seconds <= safeSeconds,
    }
  })
}

/** One line for each kind of harm that a feature has met in a case. */
export function violationsOf(rows: readonly Row[]): string[] {
  return rows.flatMap(({ feature, played, findings, isPromised }) =>
    (isPromised ? HARMS : [STUCK]).flatMap((harm) => {
      const found = findings.filter(([what]) => what === harm)
      return found.length === 0
        ? []
        : [`${nameOf(played)}: ${feature}: ${found.length} ${harm} (${found[0][1]})`]
    }),
  )
}

/** A cell has one figure for each length of the absence. */
export function tableOf(rows: readonly Row[]): string {
  const lengths = [...new Set(rows.map(({ played }) => played.seconds))].sort((a, b) => a - b)
  const table = [['Feature', 'calls', ...COLUMNS, 'calls failed for, s']]
  const effects: string[] = []
  for (const feature of new Set(rows.map((row) => row.feature))) {
    const own = rows.filter((row) => row.feature === feature)
    const cell = (figureOf: (rows: Row[]) => number) => {
      const figures = lengths.map((seconds) =>
        figureOf(own.filter(({ played }) => played.seconds === seconds)),
      )
      return figures.some((figure) => figure > 0) ? figures.join(' / ') : '0'
    }
    const count = (kind: string) =>
      cell((some) => some.flatMap(({ findings }) => findings.filter(([what]) => what === kind)).length)
    const longest = cell((some) => Math.ceil(Math.max(0, ...some.map(({ failingMs }) => failingMs)) / 1_000))
    table.push([
      feature,
      String(own.reduce((sum, { calls }) => sum + calls, 0)),
      ...COLUMNS.map(count),
      longest,
    ])
    for (const kind of new Set(own.flatMap(({ findings }) => findings.map(([what]) => what))))
      if (!COLUMNS.includes(kind)) effects.push(`${feature}: ${kind}: ${count(kind)}`)
  }
  const widths = table[0].map((_, column) => Math.max(...table.map((cells) => cells[column].length)))
  return [
    `Absences of ${lengths.join(' / ')} s, in ${new Set(rows.map(({ played }) => nameOf(played))).size} runs`,
    ...table.map((cells) => `| ${cells.map((text, column) => text.padEnd(widths[column])).join(' | ')} |`),
    'Effects by design:',
    ...effects.map((line) => `  ${line}`),
  ].join('\n')
}
