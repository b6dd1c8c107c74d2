/** When `--compare` calls a difference real, and which figures it pairs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { comparisonsOf } from '../../../support/report/compare.ts'
import type { Cell, Report, Result } from '../../../support/report/report.ts'
import { spreadOf } from '../../../support/report/statistics.ts'

const EMPTY: Result = { name: 'one', title: 'One', method: '', tables: [], plots: [] }
const BEFORE = spreadOf([90, 95, 100, 105, 120])

function saved(result: Result): Report {
  const about = { folkmoot: '', machine: '', node: '', serf: '', day: '2026-01-31' }
  return { ...about, size: 'full', skipped: [], results: [result] }
}

function differenceOf(a: Cell, b: Cell): Cell {
  const result = { ...EMPTY, configurations: ['a', 'b'], summary: [{ measurement: 'time', a, b }] }
  return comparisonsOf([result], undefined)[0].rows[0].difference
}

for (const [what, after, difference] of [
  ['a range below the other', spreadOf([50, 60, 70, 80, 89]), 'real: lower'],
  ['a range above the other', spreadOf([121, 130, 140, 150, 160]), 'real: higher'],
  ['a lower median with one try in the other range', spreadOf([50, 50, 50, 50, 90]), 'within the noise'],
  [
    'a higher median with one try in the other range',
    spreadOf([120, 200, 200, 200, 200]),
    'within the noise',
  ],
  ['four tries', spreadOf([50, 50, 50, 50]), 'too few tries'],
  ['a single figure', 50, 'too few tries'],
  ['a try that reached its limit', '50, >120', 'a try has no result'],
  ['a try that never ended', spreadOf([50, 50, 50, 50, Number.POSITIVE_INFINITY]), 'a try has no result'],
] as const)
  test(`says "${difference}" for ${what}`, () => assert.equal(differenceOf(BEFORE, after), difference))

test('does not call a steady change of less than a tenth real', () => {
  assert.equal(differenceOf(spreadOf(Array(5).fill(100)), spreadOf(Array(5).fill(109))), 'within the noise')
})

test('calls false failures in every try real, where there were none', () => {
  assert.equal(differenceOf(spreadOf(Array(5).fill(0)), spreadOf([1, 1, 2, 2, 3])), 'real: higher')
})

test('pairs the figures of a configuration with those of the same name in a saved run', () => {
  const run = (summary: Record<string, Cell>[]) => ({ ...EMPTY, configurations: ['a'], summary })
  const then = run([
    { measurement: 'memory', a: 1 },
    { measurement: 'time', a: 4, Serf: 9 },
  ])
  const now = run([
    { measurement: 'time', a: 2, Serf: 8 },
    { measurement: 'traffic', a: 3 },
  ])
  assert.deepEqual(comparisonsOf([now], saved(then))[0].rows, [
    { measurement: 'time', before: 4, 'this run': 2, ratio: 0.5, difference: 'too few tries' },
  ])
})

for (const [kind, result] of [
  ['a test of a size', { ...EMPTY, configurations: ['a'] }],
  ['another section', EMPTY],
] satisfies [string, Result][])
  test(`names each setting in which a saved run of ${kind} differs`, () => {
    const before = { members: '37', loss: '0', suspicionMult: '9' }
    const noteFor = (settings: Record<string, string>, then: Result = { ...result, settings: before }) =>
      comparisonsOf([{ ...result, settings }], saved(then))[0].note
    assert.equal(
      noteFor({ members: '12', loss: '0', buddy: 'false' }).split('The settings differ. ')[1],
      'The saved run had 37 members, `suspicionMult=9`, the default `buddy`. This run has 12 members, the default `suspicionMult`, `buddy=false`.',
    )
    assert.doesNotMatch(noteFor(before), /settings/)
    assert.match(noteFor(before, { ...result, method: '37 members.' }), /may differ. It says: 37 members.$/)
  })

test('says that a saved run lacks a section', () => {
  assert.match(comparisonsOf([EMPTY], saved({ ...EMPTY, name: 'two' }))[0].note, /has not measured this/)
})

function withCosts(...costs: number[]): Result {
  return {
    ...EMPTY,
    tables: [{ title: 'Costs', note: '', rows: costs.map((cost) => ({ rate: '1', cost })) }],
  }
}

test('lists the cells of other sections that changed by more than a tenth, and matches like rows in order', () => {
  assert.deepEqual(comparisonsOf([withCosts(6, 21)], saved(withCosts(5, 20)))[0].rows, [
    { measurement: 'Costs; 1; cost', before: 5, 'this run': 6, ratio: 1.2, difference: 'too few tries' },
  ])
})
