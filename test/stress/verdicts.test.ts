/**
 * The verdicts of the stress suite: each gets a record that it must reject, and one that
 * it must accept.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { wallClock } from '../support/processes/child-process.ts'
import { page } from '../support/report/html.ts'
import { growthOf } from '../support/report/statistics.ts'
import { type MemorySeries, RunRecord } from './record.ts'
import { isMet, lineOf, resultOf, rulesOf, scenarioResult, summaryOf } from './report.ts'
import { SCENARIOS } from './scenarios/index.ts'
import {
  flatMemory,
  noError,
  noFalseFailure,
  noLostSnapshot,
  nothingTwice,
  oneView,
  verdictsOf,
} from './verdicts.ts'

const MIB = 2 ** 20
const MINUTE = 60_000

function recorded(): RunRecord {
  const record = new RunRecord()
  for (const name of ['folk-1', 'folk-2', 'serf-1']) record.members.add(name)
  record.recoveries.push({ bound: 20_000, agreedAfter: 900, differing: [] })
  return record
}

/** The memory of a process, one sample for each minute. */
function series(minutes: number, at: (minute: number) => number, kind: MemorySeries['kind'] = 'folkmoot') {
  const samples = Array.from({ length: minutes + 1 }, (_, i) => ({ at: i * MINUTE, bytes: at(i) * MIB }))
  return { who: 'folk-1', kind, samples }
}

describe('no false failure', () => {
  test('rejects a false failure of a healthy member', () => {
    const record = recorded()
    assert.equal(noFalseFailure(record).verdict, 'met')
    record.failed({ who: 'folk-2', by: 'serf-1', at: 5 })
    assert.deepEqual(noFalseFailure(record), {
      aim: 'no false failure of a healthy member',
      measured: '1 of 3 members: folk-2 by serf-1',
      verdict: 'not met',
    })
  })

  test('counts a member once, however many report it', () => {
    const record = recorded()
    for (const by of ['serf-1', 'folk-1']) record.failed({ who: 'folk-2', by, at: 5 })
    assert.match(noFalseFailure(record).measured, /^1 of 3 members/)
  })

  test('accepts expected failures only for their time and members', () => {
    const record = recorded()
    record.expectedFailures.push({ who: new Set(['folk-2']), by: new Set(['serf-1']), from: 10, until: 20 })
    record.failed({ who: 'folk-2', by: 'serf-1', at: 10 })
    record.failed({ who: 'folk-2', by: 'serf-1', at: 20 })
    assert.equal(noFalseFailure(record).verdict, 'met')
    for (const [who, by, at] of [
      ['folk-2', 'serf-1', 9],
      ['folk-2', 'serf-1', 21],
      ['folk-2', 'folk-1', 15],
      ['folk-1', 'serf-1', 15],
    ] as const) {
      const other = recorded()
      other.expectedFailures.push(...record.expectedFailures)
      other.failed({ who, by, at })
      assert.equal(noFalseFailure(other).verdict, 'not met', `${who} by ${by} at ${at}`)
    }
  })

  for (const [isUnconfirmed, verdict] of [
    [true, 'met'],
    [false, 'not met'],
  ] as const) {
    test(`is ${verdict} if only unconfirmed failures are expected, and isUnconfirmed is ${isUnconfirmed}`, () => {
      const record = recorded()
      record.expectedFailures.push({ from: 10, until: 20, mustBeUnconfirmed: true })
      record.failed({ who: 'folk-2', by: 'serf-1', at: 15, isUnconfirmed })
      assert.equal(noFalseFailure(record).verdict, verdict)
    })
  }

  test('reports false failures at once, and traces a few of them', () => {
    const record = recorded()
    const reported: string[] = []
    record.onFalseFailure(({ who }) => reported.push(who))
    record.expectFailure(['folk-1'])
    for (const who of ['folk-1', 'folk-2', 'made-up-1']) record.failed({ who, by: 'serf-1', at: wallClock() })
    assert.deepEqual(reported, ['folk-2'])
    assert.equal(scenarioResult('mix', 1, 10, record).traces, undefined)
    const [failure] = record.falseFailures
    for (let i = 0; i < 50; i++) record.trace({ failure, expected: [], observerHistory: [], ownHistory: [] })
    assert.equal(scenarioResult('mix', 1, 10, record).traces?.length, 20)
  })

  test('ignores failures of visitors, and rejects those that were not kept', () => {
    const record = recorded()
    for (let i = 0; i < 20_000; i++) record.failed({ who: 'made-up-1', by: 'serf-1', at: i })
    assert.equal(noFalseFailure(record).verdict, 'met')
    record.failed({ who: 'made-up-1', by: 'serf-1', at: 1 })
    assert.equal(noFalseFailure(record).verdict, 'not met')
  })
})

test('rejects errors in the log of a member', () => {
  const record = recorded()
  assert.equal(noError(record).verdict, 'met')
  record.errors.push('folk-1: the gossip actor has ended')
  assert.equal(noError(record).verdict, 'not met')
  assert.match(noError(record).measured, /1 errors: folk-1: the gossip actor has ended/)
})

test('rejects an event that one listener receives twice', () => {
  const record = recorded()
  record.eventsSent = 3_000
  assert.equal(nothingTwice(record).verdict, 'not met', 'nobody heard anything: nothing is shown')
  for (const event of [0, 1_500, 2_999]) record.hear('folk-1', event)
  record.hear('folk-1, life 2', 1_500)
  assert.equal(nothingTwice(record).verdict, 'met')
  record.hear('folk-1', 1_500)
  const { verdict, measured } = nothingTwice(record)
  assert.equal(verdict, 'not met')
  assert.match(measured, /s-1500 2 times at folk-1/)
  for (let i = 0; i < 1_000; i++) record.hear('serf-1', 7)
  assert.match(nothingTwice(record).measured, /^2 of 5 deliveries/)
  for (const life of ['folk-1', 'serf-1']) record.forget(life)
  assert.equal(record.received.has('folk-1'), false)
  assert.match(nothingTwice(record).measured, /^2 of 5 deliveries.*: s-1500 2 times at folk-1, s-7 255 times/)
})

test('rejects a restart whose snapshot brings no member back in time', () => {
  const record = recorded()
  record.restarts.push({ who: 'serf-1', backAfter: 400, within: 15_000 })
  assert.equal(noLostSnapshot(record).verdict, 'met')
  for (const backAfter of [undefined, 15_001]) {
    const other = recorded()
    other.restarts.push(...record.restarts, { who: 'folk-2', backAfter, within: 15_000 })
    assert.equal(noLostSnapshot(other).verdict, 'not met')
    assert.match(noLostSnapshot(other).measured, /1 of 2 restarts.*: folk-2/)
  }
})

test('rejects a recovery that takes longer than its bound', () => {
  const record = recorded()
  assert.equal(oneView(record).verdict, 'met')
  for (const agreedAfter of [undefined, 20_001]) {
    const other = recorded()
    other.recoveries.push({ bound: 20_000, agreedAfter, differing: ['serf-1 lists folk-2 as failed'] })
    assert.equal(oneView(other).verdict, 'not met')
    assert.match(oneView(other).measured, /serf-1 lists folk-2 as failed/)
  }
  record.recoveries = []
  assert.equal(oneView(record).verdict, 'not met')
})

describe('memory', () => {
  const ripple = (i: number) => 100 + ((i * 7) % 5) / 10

  test('computes the slope of a line and its error', () => {
    const { perHour, error } = growthOf(series(60, (i) => 100 + i / 20).samples)
    assert.ok(Math.abs(perHour / MIB - 3) < 1e-6)
    assert.ok(error < 1)
    assert.equal(growthOf([]).error, Number.POSITIVE_INFINITY)
    assert.equal(growthOf(series(1, () => 1).samples).error, Number.POSITIVE_INFINITY)
  })

  test('accepts flat memory, and rejects growth by 3 MB an hour', () => {
    assert.equal(flatMemory([series(60, ripple)]).verdict, 'met')
    const leak = flatMemory([series(60, ripple), series(60, (i) => ripple(i) + i / 20)])
    assert.equal(leak.verdict, 'not met')
    assert.match(leak.measured, /folk-1 2\.97 ± /)
  })

  test('ignores the growth at the start, and judges no short or noisy runs', () => {
    assert.equal(flatMemory([series(60, (i) => (i < 15 ? 80 + i : 95))]).verdict, 'met')
    assert.equal(flatMemory([series(35, (i) => (i < 10 ? 80 + i : 90))]).verdict, 'met')
    const short = flatMemory([series(20, (i) => 100 + i)])
    assert.equal(short.verdict, 'not judged')
    assert.match(short.measured, /too short to tell; MB an hour: folk-1 60/)
    const noisy = flatMemory([series(40, (i) => 100 + (i % 2) * 20)])
    assert.equal(noisy.verdict, 'not judged')
    assert.match(noisy.measured, /too noisy/)
  })

  test('judges the memory of threads, and only reports resident memory', () => {
    const growing = series(60, (i) => 100 + i)
    const held = growing.samples.map((sample, i) => ({ ...sample, held: ripple(i) * MIB }))
    const found = flatMemory([{ ...growing, samples: held }])
    assert.equal(found.verdict, 'met')
    assert.match(found.measured, /resident at most 160 MiB/)
    const compiling = held.map((sample, i) => ({ ...sample, code: i * 2 ** 15 }))
    assert.match(flatMemory([{ ...growing, samples: compiling }]).measured, / \(and code 1\.88\)/)
    const leaking = series(60, ripple).samples.map((sample, i) => ({ ...sample, held: (50 + i / 20) * MIB }))
    assert.equal(flatMemory([{ ...growing, samples: leaking }]).verdict, 'not met')
  })

  test('judges no memory of Serf agents', () => {
    const theirs = series(60, (i) => 100 + i, 'serf')
    assert.equal(flatMemory([series(60, ripple), theirs]).verdict, 'met')
    assert.equal(flatMemory([theirs]).verdict, 'not judged')
  })
})

test('fails a scenario by a single verdict', () => {
  const good = recorded()
  good.check('somebody was killed', '1 time', 'met')
  good.check('somebody was killed', '2 times', 'met')
  const bad = recorded()
  bad.check('somebody was killed', 'nobody', 'not met')
  bad.check('somebody was killed', '2 times', 'met')
  assert.deepEqual(verdictsOf(good).at(2), {
    aim: 'somebody was killed',
    measured: '2 times; 2 times',
    verdict: 'met',
  })
  const [one, other] = [scenarioResult('mix', 1, 10, good), scenarioResult('churn', 1, 10, bad)]
  assert.match(lineOf(one), /^mix +met, 10 s: no false failure/)
  assert.match(lineOf(other), /^churn +NOT MET, 10 s: somebody was killed \(2 times; nobody\)$/)
  assert.match(rulesOf(other), /^ {2}NOT MET +somebody was killed: 2 times; nobody$/m)
  assert.deepEqual([isMet([one]), isMet([one, other]), isMet([])], [true, false, false])
  const results = [summaryOf([one, other]), resultOf(SCENARIOS[0], one), resultOf(SCENARIOS[1], other)]
  const report = { machine: '', node: '', serf: '', day: '2026-01-31', size: 'full', results } as const
  assert.match(
    page({ ...report, results, folkmoot: '', skipped: [] }, { title: '', introduction: '' }),
    /somebody was killed<.*>NOT MET</,
  )
})

test('shows no member count for a scenario that starts its own members', () => {
  const results = [
    scenarioResult('mix', 1, 10, recorded()),
    scenarioResult('messages', 1, 10, new RunRecord()),
  ]
  assert.deepEqual(
    summaryOf(results).tables[0].rows.map(({ members }) => members),
    [3, ''],
  )
})

test('keeps only unexpected failures after a recovery', () => {
  const record = recorded()
  const expected = record.expectFailure(['folk-2'])
  for (let i = 0; i < 30_000; i++) {
    if (i % 10_000 === 0) record.settleFailures()
    record.failed({ who: 'folk-2', by: 'folk-1', at: expected.from })
  }
  expected.until = expected.from + 1
  record.failed({ who: 'folk-2', by: 'folk-1', at: expected.from + 2 })
  record.settleFailures()
  assert.deepEqual([record.failures.length, record.failuresSettled, record.failuresLeftOut], [1, 30_000, 0])
  assert.equal(noFalseFailure(record).verdict, 'not met')
})

test('counts a restarted member once among the receivers of an event', () => {
  const record = recorded()
  record.eventsSent = 2
  for (const life of ['folk-1', 'folk-1, life 2', 'serf-1', 'visitor-3']) record.hear(life, 0)
  record.hear('folk-1, life 2', 1)
  assert.equal(scenarioResult('restart', 1, 1, record).numbers['heard by, %'], 50)
})

test('gives every scenario a name of one word', () => {
  const names = SCENARIOS.map(({ name }) => name)
  assert.equal(new Set(names).size, names.length)
  for (const name of names) assert.match(name, /^[a-z]+$/)
})
