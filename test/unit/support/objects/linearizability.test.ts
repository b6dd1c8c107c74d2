import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SeededRandom } from '../../../../src/util/random.ts'
import {
  CallHistory,
  findViolations,
  type Outcome,
  type RecordedCall,
} from '../../../support/objects/linearizability.ts'

type Row = [type: RecordedCall['type'], start: number, end: number, outcome: Outcome, stream?: number]

/** The IDs count from 1. */
const callsOf = (rows: readonly Row[]): RecordedCall[] =>
  rows.map(([type, start, end, outcome, stream], i) => ({
    id: i + 1,
    key: '방',
    type,
    start,
    end,
    outcome,
    ...(stream === undefined ? {} : { stream }),
  }))

const FIRST: Row = ['write', 1, 2, [1]]
const SECOND: Row = ['write', 3, 4, [1, 2]]

// biome-ignore format: one history in each line
const BROKEN: readonly [name: string, message: RegExp, rows: Row[]][] = [
  ['a lost write', /different writes/, [FIRST, SECOND, ['write', 5, 6, [1, 3]]]],
  ['a lost log', /is lost/, [FIRST, ['read', 3, 4, []]]],
  ['an old read', /has seen a later state/, [FIRST, SECOND, ['read', 5, 6, [1]]]],
  ['a read from the future', /has seen a later state/, [['write', 3, 4, [1]], ['read', 1, 2, [1]]]],
  ['a stale write that counts', /failed as stale/, [['write', 1, 2, 'stale'], ['read', 3, 4, [1]]]],
  ['a refused write that counts', /failed as refused/, [['write', 1, 2, 'refused'], ['read', 3, 4, [1]]]],
  ['a change that was not undone', /was undone/, [['read', 1, 2, []], ['read', 3, 4, [1]]]],
  ['a write that runs twice', /twice/, [['write', 1, 2, [1, 1]]]],
  ['a reply without its write', /lacks it/, [['write', 1, 2, []]]],
  ['a deleted log that goes on', /continues the log/, [FIRST, ['forget', 3, 6, [1]], ['write', 4, 5, [1, 3]]]],
  ['a log that returns', /overlaps/, [FIRST, ['forget', 3, 4, 'unknown'], ['read', 5, 6, []], ['read', 7, 8, [1]]]],
  ['a deletion that comes too late', /is lost/, [FIRST, ['read', 3, 4, []], ['forget', 5, 6, 'unknown']]],
  ['a stream that steps back', /steps back/, [FIRST, SECOND, ['read', 0, 5, [1, 2], 3], ['read', 0, 6, [1], 3]]],
]

for (const [name, message, rows] of BROKEN)
  test(`finds ${name}`, () => assert.match(findViolations(callsOf(rows)).join(), message))

/** Tries every order. */
function isLinearizable(calls: readonly RecordedCall[], log: readonly number[] = []): boolean {
  const replies = calls.filter(({ outcome }) => typeof outcome !== 'string')
  if (replies.length === 0) return true
  return calls.some((call) => {
    const { id, type, outcome, start } = call
    const seen = type === 'write' ? [...log, id] : log
    if (replies.some(({ end }) => end < start)) return false
    if (outcome !== 'unknown' && (typeof outcome === 'string' || `${outcome}` !== `${seen}`)) return false
    const rest = calls.filter((other) => other !== call)
    return isLinearizable(rest, type === 'forget' ? [] : seen)
  })
}

/** Calls that take effect in the order of their IDs, though not always within their time or on the last state. */
function randomCalls(random: SeededRandom): RecordedCall[] {
  const states: (readonly number[])[] = [[]]
  const rows = Array.from({ length: 3 + random.below(6) }, (_, i): Row => {
    const type = (['write', 'write', 'read', 'forget'] as const)[random.below(4)]
    const log = states[random.next() < 0.1 ? random.below(states.length) : states.length - 1]
    const seen = type === 'write' ? [...log, i + 1] : log
    const failure = (['unknown', 'unknown', 'unknown', 'stale'] as const).at(random.below(12))
    if (failure === undefined || random.next() < 0.6) states.push(type === 'forget' ? [] : seen)
    const start = 2 * i + 2 - random.below(8)
    return [type, start, start + random.below(8), failure ?? seen]
  })
  return callsOf(rows)
}

test('agrees with a search of all orders', () => {
  const random = new SeededRandom(1)
  const counts = { true: 0, false: 0 }
  for (let round = 0; round < 5_000; round++) {
    const calls = randomCalls(random)
    const expected = isLinearizable(calls)
    assert.equal(findViolations(calls).length === 0, expected, JSON.stringify(calls))
    counts[`${expected}`] += 1
  }
  assert.ok(counts.true > 1_000 && counts.false > 1_000, JSON.stringify(counts))
})

test('judges each key by itself', () => {
  const other = callsOf([FIRST, ['read', 3, 4, []]]).map((call) => ({ ...call, key: 'other' }))
  assert.match(findViolations([...callsOf([FIRST, SECOND]), ...other]).join('\n'), /^other: [^\n]*$/)
})

test('records replies, errors, parts, and calls that never end', async () => {
  const history = new CallHistory()
  const failWith = (fields: object) => () => Promise.reject(Object.assign(new Error('failed'), fields))
  await history.record('a', 'write', async (id) => [id])
  assert.equal((await history.record('a', 'read', failWith({ data: [1] }))).error, undefined)
  await history.record('a', 'write', failWith({ mayHaveRun: true, cause: { code: 'ERR_OBJECT_STALE' } }))
  await history.record('a', 'write', failWith({ mayHaveRun: false }))
  assert.ok((await history.record('a', 'forget', failWith({ mayHaveRun: true }))).error)
  void history.record('a', 'write', () => new Promise(() => undefined))
  const { error } = await history.follow('a', async function* () {
    yield* [[1], [1, 6]]
    throw new Error('cut')
  })
  assert.match(`${error}`, /cut/)
  assert.deepEqual(
    history.calls.map(({ outcome }) => outcome),
    [[1], [1], 'stale', 'refused', 'unknown', 'unknown', [1], [1, 6]],
  )
  assert.deepEqual(findViolations(history.calls), [])
  await history.record('a', 'read', async () => [1])
  assert.equal(findViolations(history.calls).length, 1)
})
