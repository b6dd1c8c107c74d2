/** A whole run as one HTML page, without scripts and without references to other files. */
import type { Cell, Report, Result, Table } from './report.ts'
import { formatCell, formatNumber, medianOf } from './statistics.ts'
import { escaped, svg } from './svg.ts'
import { columnsOf, isTextColumn, summaryTable } from './terminal.ts'

export interface Heading {
  title: string
  /** What a reader must know to understand the numbers. */
  introduction: string
}

const STYLE = `
:root { color-scheme: light dark; --muted: #5b636b; --line: #d8dde2; --bar: #0072b2 }
@media (prefers-color-scheme: dark) { :root { --muted: #a3acb5; --line: #3a4047; --bar: #56b4e9 } }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 72rem; margin: 2rem auto; padding: 0 1rem }
h2 { margin-top: 2.5rem; border-bottom: 1px solid var(--line) }
h3 { margin: 1.5rem 0 .25rem; font-size: 1rem }
p { max-width: 50rem }
nav { display: flex; flex-wrap: wrap; gap: .25rem 1.25rem }
.note, small { color: var(--muted); font-size: .85em }
small { display: block }
.table { overflow-x: auto }
table { border-collapse: collapse; font-variant-numeric: tabular-nums }
th, td { padding: .3rem .7rem; border-bottom: 1px solid var(--line); text-align: right; vertical-align: top }
th { vertical-align: bottom }
td { white-space: nowrap }
.text { text-align: left; white-space: normal }
.bar { height: 4px; margin-left: auto; background: var(--bar) }
.plots { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(100%, 30rem), 1fr)); gap: 1rem }
.plots svg { width: 100%; height: auto }
.plots svg:only-child { grid-column: 1 / -1; max-width: 50rem }`

export function page(report: Report, { title, introduction }: Heading): string {
  const { folkmoot, machine, node, serf, day, results, skipped, comparisons = [] } = report
  const versions = [`Folkmoot ${folkmoot}`, `Node.js ${node}`, serf].filter(Boolean).join(', ')
  const summary = summaryTable(report)
  // The comparison of configurations has the figures of their summary.
  const isRepeated =
    comparisons.some(({ rows }) => rows.length > 0) &&
    results.every((result) => result.summary === undefined || result.configurations !== undefined)
  const links = results.map((result) => `<a href="#${escaped(result.name)}">${escaped(result.title)}</a>`)
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${escaped(title)}</title>
<style>${STYLE}</style>
<h1>${escaped(title)}</h1>
<p>${escaped(`${day}, on ${machine}. ${versions}.`)}</p>
<p>${escaped(introduction)}</p>
${skipped.map((line) => `<p><strong>Skipped</strong> ${prose(line)}.</p>`).join('\n')}
<nav>${links.join('\n')}</nav>
${comparisons.map(tableOf).join('\n')}
${summary.rows.length > 0 && !isRepeated ? tableOf(summary) : escaped(summary.note)}
${results.map(sectionOf).join('\n')}
</html>
`
}

function sectionOf({ name, title, method, remark = '', tables, plots }: Result): string {
  const drawable = plots.filter(({ series }) => series.some(({ points }) => points.length > 0))
  return `<h2 id="${escaped(name)}">${escaped(title)}</h2>
<p>${prose(method)}</p>
<p class="note">${prose(remark)}</p>
<div class="plots">${drawable.map(svg).join('')}</div>
${tables.map(tableOf).join('\n')}`
}

/** Escapes a text, and shows its parts in backticks as code. */
function prose(text: string): string {
  return escaped(text).replace(/`([^`]+)`/g, '<code>$1</code>')
}

function tableOf(table: Table): string {
  const columns = columnsOf(table)
  // The rows of such a table are the same measurement, so bars can compare them.
  const hasBars = columns[0] === 'system' && table.rows.length > 1
  const classOf = (column: string) => (isTextColumn(table, column) ? ' class="text"' : '')
  const barOf = (column: string, cell: Cell) => {
    const values = table.rows.map((row) => medianOf(row[column] ?? '') ?? Number.NaN)
    const percent = Math.round((100 * Number(medianOf(cell))) / Math.max(...values.filter(Number.isFinite)))
    const isShown = hasBars && column !== 'tries' && Number.isFinite(percent)
    return isShown ? `<div class="bar" style="width: ${percent}%"></div>` : ''
  }
  const head = columns.map((column) => `<th${classOf(column)}>${escaped(column)}</th>`)
  const rows = table.rows.map((row) => {
    const cellOf = (column: string, cell = row[column] ?? '') =>
      `<td${classOf(column)}>${contentOf(cell)}${barOf(column, cell)}</td>`
    return `<tr>${columns.map((column) => cellOf(column)).join('')}</tr>`
  })
  return `<h3>${prose(table.title)}</h3>
<div class="table"><table><tr>${head.join('')}</tr>
${rows.join('\n')}</table></div>
<p class="note">${prose(table.note)}</p>`
}

function contentOf(cell: Cell): string {
  if (typeof cell !== 'object' || !(cell.low < cell.high)) return escaped(formatCell(medianOf(cell) ?? cell))
  return `${formatNumber(cell.median)}<small>${formatNumber(cell.low)} to ${formatNumber(cell.high)}</small>`
}
