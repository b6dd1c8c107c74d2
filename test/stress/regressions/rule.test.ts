import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AcceptedDifference, type Series, type Tolerance, verdictOf } from './rule.ts'

const EXACT = { factor: 1.5, margin: 0 }
const BY_CHANCE = { factor: 1.5, margin: 1, minShare: 0.6 }
const TRADE: AcceptedDifference = { rows: /^a$/, figures: ['x'], than: '0.6.0', measured: '', reason: '' }

function judge(tolerance: Tolerance, [build, older, newer]: Series[], accepted: AcceptedDifference[] = []) {
  const releases = new Map([['0.6.0', older] as const, ['0.7.0', newer] as const])
  return verdictOf({ row: 'a', figure: 'x', tolerance, build, releases }, accepted)
}

test('the better release sets the bound', () => {
  assert.equal(judge(EXACT, [[15], [10], [99]]), 'met')
  assert.equal(judge(EXACT, [[16], [10], [99]]), 'worse')
  assert.equal(judge(EXACT, [[16], [99], [10]]), 'worse')
})

test('a gain in one history does not make up for a loss in another', () => {
  const release = [0, 500]
  assert.equal(judge(EXACT, [[1, 0], release, release]), 'worse')
})

test('a figure that depends on chance must be worse in its mean and in most histories', () => {
  const release = [2, 2, 2]
  assert.equal(judge(BY_CHANCE, [[2, 2, 90], release, release]), 'met')
  assert.equal(judge(BY_CHANCE, [[4, 4, 4], release, release]), 'met')
  assert.equal(judge(BY_CHANCE, [[2, 6, 6], release, release]), 'worse')
})

test('too little of a good thing is worse', () => {
  assert.equal(judge({ ...EXACT, isHigherBetter: true }, [[10], [16], [1]]), 'worse')
  assert.equal(judge({ ...EXACT, isHigherBetter: true }, [[99], [16], [1]]), 'met')
})

test('an accepted difference covers only its row, its figure and its release', () => {
  assert.equal(judge(EXACT, [[9], [1], [9]], [TRADE]), 'accepted')
  assert.equal(judge(EXACT, [[9], [1], [9]], [{ ...TRADE, rows: /^b$/ }]), 'worse')
  assert.equal(judge(EXACT, [[9], [1], [9]], [{ ...TRADE, figures: ['y'] }]), 'worse')
  assert.equal(judge(EXACT, [[9], [1], [1]], [TRADE]), 'worse')
})

test('a figure without a measurement is not met', () => {
  assert.equal(judge(EXACT, [[undefined], [1], [1]]), 'undecided')
  assert.equal(judge(EXACT, [[1], [undefined], [undefined]]), 'undecided')
})

test('two accepted differences do not excuse a history that is worse than both releases', () => {
  const both: AcceptedDifference[] = [TRADE, { ...TRADE, than: '0.7.0' }]
  assert.equal(judge(EXACT, [[9], [1], [1]], both), 'worse')
  assert.equal(judge(EXACT, [[9], [9], [1]], both), 'accepted')
})

test('no margin excuses a loss where a release has none', () => {
  const losses = { factor: 1, margin: 1, keepsZero: true } as const
  assert.equal(judge(losses, [[1], [0], [5]]), 'worse')
  assert.equal(judge(losses, [[3], [2], [5]]), 'met')
})

test('judges an absolute aim by the mean of this build alone', () => {
  const tolerance = { factor: 0, margin: 1_000, isAbsolute: true } as const
  const verdicts = [[900, 1_100], [1_001], [undefined]].map((build) =>
    verdictOf({ row: 'row', figure: 'figure', tolerance, build, releases: new Map() }, []),
  )
  assert.deepEqual(verdicts, ['met', 'worse', 'undecided'])
})
