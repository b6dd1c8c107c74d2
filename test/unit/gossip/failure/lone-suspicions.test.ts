/** Which suspects a node asks the other members about. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'

const ROWS = Array.from({ length: 100 }, (_, i) => i + 1)

function accuserOf(count: number): LoneGossip {
  const lone = new LoneGossip({ pushPullInterval: 0 })
  lone.receive(...ROWS.map((row) => alive({ incarnation: 1, name: `m${row}`, port: 8_000 + row })))
  lone.advance(10_000)
  for (const row of ROWS.slice(0, count))
    lone.gossip.receive({ type: 'probe-failed', row, instance: 1, incarnation: 1 }, lone.now)
  return lone
}

function askedWithin(lone: LoneGossip, ms: number): number[] {
  lone.toDetector.length = 0
  lone.advance(ms)
  return ROWS.slice(0, 12).filter((row) => lone.hasGossiped(suspect(`m${row}`, 0, 'self')))
}

test('asks about its own suspects every two intervals, until they are confirmed', () => {
  const lone = accuserOf(2)
  lone.receive(suspect('m3', 1, 'm50'))
  assert.deepEqual(askedWithin(lone, 1_900), [])
  assert.deepEqual(askedWithin(lone, 200), [1, 2])
  lone.receive(suspect('m1', 1, 'm50'), suspect('m1', 1, 'm51'))
  assert.deepEqual(askedWithin(lone, 1_800), [])
  assert.deepEqual(askedWithin(lone, 200), [2])
})

test('asks about eight suspects at a time', () => {
  assert.deepEqual(askedWithin(accuserOf(12), 2_100), ROWS.slice(0, 8))
})

for (const [suspects, asked] of [
  [2, [1, 2]],
  [12, []],
] as const)
  test(`asks about ${asked.length} of ${suspects} suspects after its own timers ran late`, () => {
    const lone = accuserOf(suspects)
    lone.wakeLate(1_000)
    assert.deepEqual(askedWithin(lone, 2_100), asked)
  })
