import assert from 'node:assert/strict'
import { test } from 'node:test'
import { longestWait, type Outcome, type Verdict, verdictOf } from './starvation.ts'

const whole: Outcome = { sent: 100, answered: 100, slowestMs: 400, starvedMs: 0 }
const partial: Outcome = { ...whole, answered: 99 }

const CASES: Record<string, [Outcome, Outcome[], Verdict]> = {
  'a build that answers all': [whole, [partial, partial], 'met'],
  'one failure that one release does not have': [partial, [partial, whole], 'lost'],
  'a build that sends nothing': [{ ...whole, sent: 0, answered: 0 }, [whole], 'lost'],
  'a workload that no release answers': [partial, [partial, partial], 'too hard'],
  'a wait for a core that is shorter than the spare time': [{ ...partial, starvedMs: 499 }, [whole], 'lost'],
  'a wait for a core that uses up the spare time': [{ ...partial, starvedMs: 500 }, [whole], 'starved'],
  'a release that was barely in time': [partial, [{ ...whole, slowestMs: 950 }], 'starved'],
  'a long wait that a fast release had too': [
    { ...partial, starvedMs: 900 },
    [{ ...whole, slowestMs: 200, starvedMs: 900 }],
    'lost',
  ],
  'twice the wait of a fast release': [
    { ...partial, starvedMs: 900 },
    [{ ...whole, slowestMs: 200, starvedMs: 450 }],
    'starved',
  ],
  'a slow release beside a fast one': [partial, [{ ...whole, slowestMs: 950 }, whole], 'lost'],
}

for (const [name, [build, releases, verdict]] of Object.entries(CASES))
  test(`${verdict}: ${name}`, () => assert.equal(verdictOf(build, releases, 1_000), verdict))

test('the longest wait leaves out waits that are far apart', () => {
  const samples = [0, 30, 30, 30, 30, 70, 90].map((waitedMs, i) => ({ at: 100 * i, waitedMs }))
  assert.equal(longestWait(samples, 200), 60)
})

test('the longest wait includes all of a gap between samples', () => {
  const samples = [0, 900].map((waitedMs, i) => ({ at: 1_000 * i, waitedMs }))
  assert.equal(longestWait(samples, 200), 900)
})
