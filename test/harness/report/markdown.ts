/** Results as text for the terminal, and as a page in Markdown with its plots. */
import type { Aim, Report, Result, Table } from './report.ts'
import { formatCell } from './statistics.ts'

/** The column names of a table, in order of their first use. */
export function columnsOf({ rows }: Table): string[] {
  return [...new Set(rows.flatMap((row) => Object.keys(row)))]
}

/** The table as aligned text. */
export function showTable(table: Table): string {
  const columns = columnsOf(table)
  const lines = [columns, ...table.rows.map((row) => columns.map((column) => formatCell(row[column] ?? '')))]
  const widths = columns.map((_, i) => Math.max(...lines.map((line) => line[i].length)))
  const body = lines.map((line) => line.map((text, i) => text.padStart(widths[i])).join('  '))
  return [table.title, ...body, table.note, ''].join('\n')
}

function showAim({ aim, measured, verdict }: Aim): string {
  return `  ${verdict.padEnd(12)}  ${aim}: ${measured}`
}

export function show({ title, tables, aims, load }: Result): string {
  const heading = `## ${title}${load === undefined ? '' : ` (load average ${load})`}`
  return [heading, '', ...tables.map(showTable), ...aims.map(showAim), ''].join('\n')
}

/** The beginning of a page. */
export interface Heading {
  title: string
  /** What a reader must know to understand the numbers. */
  introduction: string
}

const BENCHMARKS: Heading = {
  title: 'Folkmoot benchmarks',
  introduction:
    'A cell is a median, and in brackets the least and the most of the runs. CPU is user and system time of all threads of the measured process, by the scheduler’s account. Folkmoot and Serf ran in turn. Trust the ratios: the absolute numbers belong to this machine.',
}

/** A whole run as a page in Markdown. Its plots are files beside it, named `NAME.svg`. */
export function page(report: Report, { title, introduction }: Heading = BENCHMARKS): string {
  const { machine, node, serf, day, size, results } = report
  const aims = results.flatMap((result) => result.aims)
  return [
    `# ${title}`,
    `${day}, a ${size} run on ${machine}; Node.js ${node}, ${serf}. ${introduction}`,
    ...(aims.length > 0 ? ['## Aims', aimsTable(aims)] : []),
    ...results.flatMap(section),
    '',
  ].join('\n\n')
}

function section({ title, method, tables, plots, load }: Result): string[] {
  const busy = load === undefined ? '' : ` Load average of the machine at the end: ${load}.`
  return [
    `## ${title}`,
    `${method}${busy}`,
    ...plots.map((plot) => `![${plot.title}](${plot.name}.svg)`),
    ...tables.flatMap((table) => [
      `### ${table.title}`,
      markdownTable(columnsOf(table), cellsOf(table)),
      table.note,
    ]),
  ]
}

function cellsOf(table: Table): string[][] {
  const columns = columnsOf(table)
  return table.rows.map((row) => columns.map((column) => formatCell(row[column] ?? '')))
}

function aimsTable(aims: readonly Aim[]): string {
  return markdownTable(
    ['aim', 'measured', 'verdict'],
    aims.map(({ aim, measured, verdict }) => [
      aim,
      measured,
      verdict === 'not met' ? '**not met**' : verdict,
    ]),
  )
}

function markdownTable(columns: readonly string[], rows: readonly string[][]): string {
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(columns), line(columns.map(() => '---')), ...rows.map(line)].join('\n')
}
