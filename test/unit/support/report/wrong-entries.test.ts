/** The plot of wrong entries over time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { svg } from '../../../support/report/svg.ts'
import { wrongEntriesPlot } from '../../../support/report/wrong-entries.ts'

function episode(fault: string, wrong: number, ms: number) {
  const timeline = [
    { ms: 0, wrong },
    { ms, wrong: 0 },
  ]
  return { fault, timeline }
}

const PLOT = wrongEntriesPlot('200 members', [
  { label: 'a', episodes: [episode('join', 40_000, 10_000), episode('<kill>', 1, 60_000)] },
  { label: 'b', episodes: [episode('join', 40_000, 40_000), episode('<kill>', 1, 5_000)] },
])

test('begins each fault in all series at its mark, after the slowest has recovered', () => {
  assert.deepEqual(PLOT.marks?.[1], { x: 46, label: '<kill>' })
  for (const { points } of PLOT.series) assert.equal(points.find(({ y }) => y === 1)?.x, 46)
})

test('draws none, one and thousands of wrong entries visibly apart', () => {
  const heights = [
    ...(/d="(M[^"]*)" fill="none" stroke="#0072b2"/.exec(svg(PLOT))?.[1] ?? '').matchAll(/V([\d.]+)/g),
  ]
  const [many, one, none] = [...new Set(heights.map(([, y]) => Number(y)))].sort((a, b) => a - b)
  assert.ok(none - one > 10 && one - many > 10, `${[none, one, many]}`)
})

test('keeps the label of a mark as text', () => assert.match(svg(PLOT), />&lt;kill&gt;</))
