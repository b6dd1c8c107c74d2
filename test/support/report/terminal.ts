/** Results as text for the terminal. */
import type { Report, Table } from './report.ts'
import { formatCell, medianOf } from './statistics.ts'

/** The column names of a table, in order of their first use. */
export function columnsOf({ rows }: Table): string[] {
  return [...new Set(rows.flatMap((row) => Object.keys(row)))]
}

/** Whether a column has no numbers, so that it is aligned to the left. */
export function isTextColumn({ rows }: Table, column: string): boolean {
  return rows.every((row) => medianOf(row[column] ?? '') === undefined)
}

/** The table as aligned text. */
export function showTable(table: Table): string {
  const columns = columnsOf(table)
  const lines = [columns, ...table.rows.map((row) => columns.map((column) => formatCell(row[column] ?? '')))]
  const widths = columns.map((_, i) => Math.max(...lines.map((line) => line[i].length)))
  const pad = (text: string, i: number) =>
    isTextColumn(table, columns[i]) ? text.padEnd(widths[i]) : text.padStart(widths[i])
  const body = lines.map((line) => line.map(pad).join('  ').trimEnd())
  return `${[table.title, ...body, table.note].filter(Boolean).join('\n')}\n`
}

export function markdownTable(table: Table): string {
  const columns = columnsOf(table)
  const lines = [
    columns,
    columns.map((column) => (isTextColumn(table, column) ? '---' : '---:')),
    ...table.rows.map((row) => columns.map((column) => formatCell(row[column] ?? ''))),
  ]
  const body = lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n')
  return `${[`### ${table.title}`, body, table.note].filter(Boolean).join('\n\n')}\n`
}

/** The main figures of all sections. Only those of the user's configurations keep their ranges. */
export function summaryTable({ results, size }: Report): Table {
  const medians = (row: Table['rows'][number]) =>
    Object.fromEntries(Object.entries(row).map(([key, cell]) => [key, medianOf(cell) ?? cell]))
  const rows = results.flatMap(({ summary = [], configurations }) =>
    configurations === undefined ? summary.map(medians) : summary,
  )
  return {
    title: 'Summary',
    rows,
    note: size === 'quick' ? 'A quick run only shows that the sections work.' : '',
  }
}
