/**
 * Compares this run with a saved one, number by number. Rows are matched by the title of their
 * table and their first cell, so that a run of some sections can be compared with a whole one.
 */

import type { Report, Result, Table } from './report.ts'
import { formatCell, medianOf } from './statistics.ts'
import { columnsOf } from './terminal.ts'

/** Smaller changes are left out, since machines are noisy. */
const MIN_CHANGE_RATIO = 0.1

export function compare(now: Report, then: Report): Table[] {
  return now.results.flatMap((result) => {
    const before = then.results.find(({ name }) => name === result.name)
    return before === undefined ? [] : [comparisonOf(result, before, then)]
  })
}

function comparisonOf(now: Result, before: Result, { day, size }: Report): Table {
  const rows = now.tables.flatMap((table) => {
    const old = before.tables.find(({ title }) => title === table.title)
    return old === undefined ? [] : changes(table, old)
  })
  return {
    title: `${now.title}: against the ${size} run of ${day}`,
    rows,
    note: `The ratio is this run to the earlier one. ${rows.length === 0 ? 'Nothing' : 'Only what'} changed by more than ${MIN_CHANGE_RATIO * 100}%${rows.length === 0 ? '' : ' is shown'}.`,
  }
}

function changes(now: Table, then: Table): Table['rows'] {
  const [key, ...columns] = columnsOf(now)
  return now.rows.flatMap((row) => {
    // Rows with the same first cell are matched in their order.
    const alike = ({ rows }: Table) =>
      rows.filter((other) => formatCell(other[key] ?? '') === formatCell(row[key]))
    const old = alike(then).at(alike(now).indexOf(row))
    if (old === undefined) return []
    return columns.flatMap((column) => {
      const [a, b] = [medianOf(row[column] ?? ''), medianOf(old[column] ?? '')]
      if (a === undefined || b === undefined || b === 0) return []
      const ratio = a / b
      if (Math.abs(ratio - 1) <= MIN_CHANGE_RATIO) return []
      return [{ table: now.title, row: formatCell(row[key]), column, before: b, 'this run': a, ratio }]
    })
  })
}
