import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LoadWindow } from '../../../src/dashboard/load-figures.ts'
import { messagingRecord } from '../../../src/dashboard/messaging.ts'
import type { MessagingRecord } from '../../../src/dashboard/records.ts'

const BEFORE: MessagingRecord = {
  now: 1_000,
  requests: 100,
  refused: { deadline: 40, memory: 3 },
  droppedResponses: 1,
  handlerWait: { count: 50, sumMs: 9_000 },
  memory: { usedBytes: 2_000, limitBytes: 64_000_000, utilization: 0 },
}

function lines(after: MessagingRecord): string[] {
  const window = new LoadWindow()
  window.add(BEFORE, true)
  return window
    .add(after, true)
    .map(({ label, value, note, trouble }) => `${trouble ? '! ' : ''}${label}: ${value} ${note}`.trim())
}

test('shows what has happened between two readings', () => {
  const after = {
    now: 11_000,
    requests: 20_100,
    refused: { deadline: 9_040, memory: 3, stalled: 1_000 },
    droppedResponses: 6,
    handlerWait: { count: 10_050, sumMs: 2_509_000 },
    memory: { usedBytes: 30_000_000, limitBytes: 64_000_000, utilization: 0.94 },
  }
  assert.deepEqual(lines(after), [
    '! Accepted requests: 2,000/s 0.5/s responses dropped',
    '! Refused: 1,000/s deadline, stalled',
    'Wait for a handler: 250 ms mean',
    '! Memory budget: 30 MB of 64 MB (fullest queue: 94%)',
  ])
})

test('raises no alarm for refusals of the past', () => {
  assert.deepEqual(lines({ ...BEFORE, now: 3_000 }), [
    'Accepted requests: 0/s',
    'Refused: 0/s',
    'Wait for a handler: –',
    'Memory budget: 2 kB of 64 MB',
  ])
})

test('takes no refusal for an overload until 10 s after an outage of the storage', () => {
  const window = new LoadWindow()
  const refusedAt = (second: number, hasOutage = false) =>
    window.add({ ...BEFORE, now: 1_000 * second, refused: { deadline: second } }, true, hasOutage)[1]
  refusedAt(0)
  assert.equal(refusedAt(1).trouble, 'Requests are refused')
  // The refusals of the tenth second stay in the window for 12 s.
  for (let second = 2; second < 30 + 10 + 12; second++) {
    const { value, note, trouble } = refusedAt(second, second <= 30)
    assert.deepEqual([value, note, trouble], ['1/s', 'storage outage', null], `at ${second} s`)
  }
  assert.equal(refusedAt(52).trouble, 'Requests are refused')
})

test('has no rates at the first reading', () => {
  assert.deepEqual(lines(BEFORE).slice(0, 2), ['Accepted requests: –', 'Refused: –'])
})

test('has no rates from a reading before its window', () => {
  assert.equal(lines({ ...BEFORE, now: 13_001 })[0], 'Accepted requests: –')
})

test('shows nothing until the process has used messaging, and then always', () => {
  const window = new LoadWindow()
  const idle = { ...messagingRecord([], 5_000), memory: BEFORE.memory }
  assert.deepEqual(
    [false, true, false].map((hasLinks) => window.add(idle, hasLinks).length),
    [0, 4, 4],
  )
})
