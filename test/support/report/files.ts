/** The files of a report: its JSON, its page, and each plot by itself for other documents. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Heading, page } from './html.ts'
import { machine, serfVersion } from './machine.ts'
import type { Report, Size } from './report.ts'
import { svg } from './svg.ts'
import { folkmootVersion } from './version.ts'

/** A report of this checkout, machine and day. */
export function emptyReport(size: Size): Report {
  const day = new Date().toISOString().slice(0, 10)
  return {
    folkmoot: folkmootVersion(),
    machine: machine(),
    node: process.version,
    serf: `Serf ${serfVersion() ?? 'is not installed'}`,
    day,
    size,
    results: [],
    skipped: [],
  }
}

export function readReport(file: string): Report {
  const text = readFileSync(file, 'utf8')
  try {
    // JSON has null in place of NaN and Infinity.
    const report: Report = JSON.parse(text, (_key, value) => value ?? Number.NaN)
    if (report.results.every(({ tables, plots }) => Array.isArray(tables) && Array.isArray(plots)))
      return report
  } catch {
    // The message below says more than that of the parser.
  }
  throw new Error(`${file} is not the report.json of a run`)
}

/** Returns the path of the page. */
export function writeReport(report: Report, heading: Heading, folder: string): string {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'report.json'), `${JSON.stringify(report, null, 1)}\n`)
  writeFileSync(join(folder, 'report.html'), page(report, heading))
  for (const plot of report.results.flatMap(({ plots }) => plots))
    writeFileSync(join(folder, `${plot.name}.svg`), svg(plot))
  return join(folder, 'report.html')
}
