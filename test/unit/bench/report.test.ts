/** The benchmark report: medians and ratios, plots, the page, and the comparison of two runs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compare } from '../../harness/report/compare.ts'
import { page, show } from '../../harness/report/markdown.ts'
import type { Plot, Report } from '../../harness/report/report.ts'
import {
  formatCell,
  growthOf,
  medianWithin,
  quantile,
  ratios,
  slopeOf,
  spreadOf,
} from '../../harness/report/statistics.ts'
import { svg } from '../../harness/report/svg.ts'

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
      { rate: '2,000', cost: 7 },
    ],
    note: 'a note',
  }
  const aims = [{ aim: 'cheap', measured: `${cost} us`, verdict: 'met' }] as const
  const result = {
    name: 'one',
    title: 'One',
    method: 'by hand',
    tables: [table],
    plots: [PLOT],
    aims: [...aims],
  }
  return { machine: '2 cores', node: 'v20', serf: 'none', day: '2026-01-31', size: 'full', results: [result] }
}

test('computes medians, spreads and ratios of pairs', () => {
  assert.equal(quantile([4, 1, 3, 2], 0.5), 2.5)
  assert.deepEqual(spreadOf([3, 1, 2]), { median: 2, low: 1, high: 3 })
  assert.deepEqual(ratios([10, 30], [5, 10]), { median: 2.5, low: 2, high: 3 })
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

test('prints tables, plots and verdicts on the page', () => {
  const text = page(report(5))
  const parts = [
    '# Folkmoot benchmarks',
    '### Costs',
    '| 1,000 | 5 |',
    'a note',
    '![More <is> more](plot.svg)',
  ]
  for (const part of [...parts, '| cheap | 5 us | met |', 'by hand']) assert.ok(text.includes(part), part)
  assert.match(show(report(5).results[0]), /1,000 +5\n/)
})

test('compares two runs, and lists changes of more than a tenth', () => {
  const [table] = compare(report(6), report(5))
  assert.deepEqual(table.rows, [{ rate: '1,000', what: 'cost', before: 5, 'this run': 6, ratio: 1.2 }])
  assert.deepEqual(compare(report(5), report(5))[0].rows, [])
})
