import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AcceptedDifference, type Series, type Tolerance, verdictOf } from './rule.ts'

const EXACT = { factor: 1.5, margin: 0 }
const BY_CHANCE = { factor: 1.5, margin: 1, minShare: 0.6 }
const LOSSES = { factor: 1, margin: 1, keepsZero: true }
const TRADE: AcceptedDifference = {
  rows: /^a$/,
  figure: 'x',
  limit: { factor: 2, margin: 7 },
  measured: '',
  reason: '',
}

function judge(tolerance: Tolerance, build: Series, baseline: Series, accepted: AcceptedDifference[] = []) {
  return verdictOf({ row: 'a', figure: 'x', tolerance, build, baseline }, accepted)
}

test('the baseline sets the bound', () => {
  assert.equal(judge(EXACT, [15], [10]), 'met')
  assert.equal(judge(EXACT, [16], [10]), 'worse')
})

test('a gain in one history does not make up for a loss in another', () => {
  assert.equal(judge(EXACT, [1, 0], [0, 500]), 'worse')
})

test('a figure that depends on chance must be worse in its mean and in most histories', () => {
  const baseline = [2, 2, 2]
  assert.equal(judge(BY_CHANCE, [2, 2, 90], baseline), 'met')
  assert.equal(judge(BY_CHANCE, [4, 4, 4], baseline), 'met')
  assert.equal(judge(BY_CHANCE, [2, 6, 6], baseline), 'worse')
})

test('too little of a good thing is worse', () => {
  assert.equal(judge({ ...EXACT, isHigherBetter: true }, [10], [16]), 'worse')
  assert.equal(judge({ ...EXACT, isHigherBetter: true }, [99], [16]), 'met')
})

test('an accepted difference covers only its row and its figure', () => {
  assert.equal(judge(EXACT, [9], [1], [TRADE]), 'accepted')
  assert.equal(judge(EXACT, [9], [1], [{ ...TRADE, rows: /^b$/ }]), 'worse')
  assert.equal(judge(EXACT, [9], [1], [{ ...TRADE, figure: 'y' }]), 'worse')
})

test('an accepted difference ends at its limit, in each history', () => {
  assert.equal(judge(EXACT, [9, 27], [1, 10], [TRADE]), 'accepted')
  assert.equal(judge(EXACT, [10, 10], [1, 10], [TRADE]), 'worse')
})

test('a figure without a measurement is not met', () => {
  assert.equal(judge(EXACT, [undefined], [1]), 'undecided')
  assert.equal(judge(EXACT, [1], [undefined]), 'undecided')
})

test('no margin excuses a loss where the baseline has none', () => {
  assert.equal(judge(LOSSES, [1], [0]), 'worse')
  assert.equal(judge(LOSSES, [3], [2]), 'met')
})

test('an accepted difference excuses such a loss only if it says so', () => {
  const explicit = { ...TRADE, limit: { ...TRADE.limit, keepsZero: false } }
  assert.equal(judge(LOSSES, [1], [0], [TRADE]), 'worse')
  assert.equal(judge(LOSSES, [1], [0], [explicit]), 'accepted')
})

test('judges an absolute aim by the mean of this build alone', () => {
  const tolerance = { factor: 0, margin: 1_000, isAbsolute: true } as const
  const verdicts = [[900, 1_100], [1_001], [undefined]].map((build) => judge(tolerance, build, []))
  assert.deepEqual(verdicts, ['met', 'worse', 'undecided'])
})
