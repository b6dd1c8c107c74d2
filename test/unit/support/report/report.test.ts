/** The benchmark report: medians and ratios, plots and the page. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { page } from '../../../support/report/html.ts'
import type { Plot, Report } from '../../../support/report/report.ts'
import {
  formatCell,
  growthOf,
  medianWithin,
  quantile,
  ratios,
  slopeOf,
  spreadOf,
} from '../../../support/report/statistics.ts'
import { svg } from '../../../support/report/svg.ts'
import { showTable, summaryTable } from '../../../support/report/terminal.ts'

const PLOT: Plot = {
  name: 'plot',
  title: 'More <is> more',
  x: { label: 'offered', scale: 'log' },
  y: { label: 'delivered', scale: 'linear' },
  series: [
    { name: 'ours', points: [1, 10, 100].map((x) => ({ x, y: { median: x, low: x - 1, high: x + 1 } })) },
    {
      name: 'theirs',
      points: [
        { x: 1, y: 1 },
        { x: 100, y: Number.NaN },
      ],
    },
  ],
}

function report(cost: number): Report {
  const table = {
    title: 'Costs',
    rows: [
      { rate: '1,000', cost },
      { rate: '2,000', cost: { median: 7, low: 1, high: 9 } },
    ],
    note: 'a note',
  }
  const result = {
    name: 'one',
    title: 'One',
    method: 'by hand',
    tables: [table],
    plots: [PLOT],
    summary: [{ measurement: 'cost', Folkmoot: { median: cost, low: 1, high: 9 } }],
  }
  return {
    folkmoot: '1.2.3 (commit 0123abcd)',
    skipped: ['`two`: it needs root'],
    machine: '2 cores',
    node: 'v20',
    serf: 'none',
    day: '2026-01-31',
    size: 'full',
    results: [result],
  }
}

test('computes medians, spreads and ratios of pairs', () => {
  assert.equal(quantile([4, 1, 3, 2], 0.5), 2.5)
  assert.deepEqual(spreadOf([3, 1, 2]), { median: 2, low: 1, high: 3, tries: 3 })
  assert.deepEqual(ratios([10, 30], [5, 10]), { median: 2.5, low: 2, high: 3, tries: 2 })
  assert.equal(
    quantile([1, 2, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY], 0.9),
    Number.POSITIVE_INFINITY,
  )
  const many = Array.from({ length: 24 }, (_, i) => i)
  assert.deepEqual(medianWithin(many), { median: 11.5, low: 7, high: 16 })
  assert.equal(formatCell({ median: 12.345, low: 1, high: 1234.5 }), '12.3 (1 to 1,235)')
  assert.equal(formatCell(Number.NaN), '-')
})

test('computes the slope of a line and its error', () => {
  assert.deepEqual(slopeOf([0, 1, 2], [1, 3, 5]), { slope: 2, error: 0 })
  assert.equal(slopeOf([0, 1], [1, 3]).error, Number.POSITIVE_INFINITY)
  const hours = [0, 1, 2].map((hour) => ({ at: hour * 3_600_000, bytes: 100 * hour }))
  assert.equal(growthOf(hours).perHour, 100)
})

test('draws all valid points of a plot within its frame', () => {
  const drawn = svg(PLOT)
  assert.equal([...drawn.matchAll(/<circle/g)].length, 4)
  assert.match(drawn, /More &lt;is&gt; more/)
  for (const [, x, y] of drawn.matchAll(/<circle cx="([\d.]+)" cy="([\d.]+)"/g)) {
    assert.ok(Number(x) >= 78 && Number(x) <= 700, `x ${x}`)
    assert.ok(Number(y) >= 62 && Number(y) <= 348, `y ${y}`)
  }
  assert.doesNotMatch(drawn, /NaN|undefined|Infinity/)
})

function horizontalLabels(sizes: number[]): string[] {
  const drawn = svg({ ...PLOT, series: [{ name: 'ours', points: sizes.map((x) => ({ x, y: 1 })) }] })
  return [...drawn.matchAll(/text-anchor="middle" fill="#444">([^<]+)/g)].map(([, label]) => label)
}

test('labels the measured sizes', () => {
  assert.deepEqual(horizontalLabels([12, 24, 300, 3_000]), ['12', '24', '300', '3,000'])
})

test('leaves out a label that would overlap the previous one', () => {
  assert.deepEqual(horizontalLabels([30, 300, 301]), ['30', '300'])
})

test('labels round numbers if there are many points', () => {
  assert.deepEqual(horizontalLabels(Array.from({ length: 50 }, (_, i) => i + 2)), ['1', '10', '100'])
})

const HEADING = { title: 'Benchmarks', introduction: '' }

test('shows the machine, methods, tables, ranges and plots on one page', () => {
  const html = page(report(5), HEADING)
  for (const part of ['2 cores', 'by hand', '<h3>Costs</h3>', 'a note', '7<small>1 to 9</small>', '<circle'])
    assert.ok(html.includes(part), part)
  assert.doesNotMatch(html, /src=|<link|<script|href="[^#]/)
})

test('shows a comparison of configurations in place of their summary', () => {
  const run = report(5)
  const comparisons = [{ title: 'Compared', rows: [{ ratio: 1 }], note: '' }]
  assert.match(page({ ...run, comparisons }, HEADING), /<h3>Compared<.*<h3>Summary</s)
  run.results[0].configurations = ['Folkmoot']
  assert.doesNotMatch(page({ ...run, comparisons }, HEADING), /<h3>Summary</)
})

test('names the version, the commit and what was skipped', () => {
  const html = page(report(5), HEADING)
  assert.match(html, /Folkmoot 1\.2\.3 \(commit 0123abcd\)/)
  assert.match(html, /Skipped.*<code>two<\/code>: it needs root/)
})

test('keeps every name on the page as text', () => {
  const name = '"><b>'
  const axis = { label: name, scale: 'linear' } as const
  const plot = { name, title: name, x: axis, y: axis, series: [{ name, points: [{ x: 1, y: 1 }] }] }
  const rows = [{ [name]: name }]
  const texts = { name, title: name, method: `\`${name}\``, remark: name }
  const results = [{ ...texts, tables: [{ title: name, note: name, rows }], plots: [plot], summary: rows }]
  const html = page(
    {
      folkmoot: name,
      skipped: [name],
      machine: name,
      node: name,
      serf: name,
      day: name,
      size: 'full',
      results,
    },
    HEADING,
  )
  assert.doesNotMatch(html, /<b>/)
})

test('sums a run up with medians alone', () => {
  assert.equal(showTable(summaryTable(report(5))), 'Summary\nmeasurement  Folkmoot\ncost                5\n')
})
