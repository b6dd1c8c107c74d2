/** When all members are checked because several seem to have exited together. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MassFailure } from '../../../../src/gossip/failure/mass-failure.ts'
import { alive, LoneGossip, suspect } from '../../../support/actors/gossip-alone.ts'

const NO_VERDICTS = { wakeAt: Number.POSITIVE_INFINITY, wake() {}, declare() {}, onAck() {} }

/** Members in the rows 1 to 4, of which the last is a suspect. */
function setUp() {
  const lone = new LoneGossip()
  lone.receive(...['a', 'b', 'c', 'd'].map((name) => alive({ incarnation: 1, name })), suspect('d', 1, 'a'))
  const { context } = lone.gossip
  const checked: number[] = []
  const massFailure = new MassFailure(
    context,
    (row) => checked.push(row),
    NO_VERDICTS,
    () => undefined,
  )
  /** The rows that are checked because of evidence against this row at this time. */
  const evidenceAt = (now: number, row: number) => {
    context.clock.now = now
    massFailure.onEvidence(row)
    return checked.splice(0).sort()
  }
  return { massFailure, evidenceAt, clock: context.clock, lone }
}

test('checks all live members at evidence against a second member within five seconds', () => {
  const { evidenceAt } = setUp()
  assert.deepEqual([evidenceAt(0, 1), evidenceAt(10, 1), evidenceAt(5_011, 2)], [[], [], []])
  assert.deepEqual(evidenceAt(10_000, 1), [1, 2, 3])
})

test('doubles the pause between rounds until a member fails a check', () => {
  const { evidenceAt, massFailure } = setUp()
  const rounds = (from: number, seconds: number) =>
    Array.from({ length: seconds }, (_, i) => from + i).filter(
      (at) => evidenceAt(at * 1_000, 1 + (at % 2)).length > 0,
    )
  assert.deepEqual(rounds(0, 10), [1, 2, 4, 8])
  massFailure.onNewFailure()
  assert.deepEqual(rounds(10, 4), [10, 11, 13])
})

test('takes any exit for likely for five seconds after evidence, up to 64 members', () => {
  const { massFailure, evidenceAt, clock, lone } = setUp()
  evidenceAt(0, 1)
  clock.now = 5_000
  assert.ok(massFailure.isExitLikely)
  clock.now += 1
  assert.ok(!massFailure.isExitLikely)
  lone.receive(...Array.from({ length: 60 }, (_, i) => alive({ incarnation: 1, name: `m${i}` })))
  evidenceAt(20_000, 1)
  assert.ok(!massFailure.isExitLikely)
})

test('lasts for five seconds after three members were failing', () => {
  const { massFailure, clock } = setUp()
  massFailure.onFailing(2)
  assert.ok(!massFailure.isOngoing)
  massFailure.onFailing(3)
  clock.now += 5_000
  assert.ok(massFailure.isOngoing)
  clock.now += 1
  assert.ok(!massFailure.isOngoing)
})

test('takes no step of a roll call before its time', () => {
  const { massFailure, clock } = setUp()
  massFailure.onSilence()
  massFailure.wake()
  const { wakeAt } = massFailure
  assert.equal(wakeAt, clock.now + 250)
  clock.now += 100
  massFailure.wake()
  assert.equal(massFailure.wakeAt, wakeAt)
})

test('ends a roll call if the process was suspended for more than three probe intervals', () => {
  const continuesAfter = (lateMs: number) => {
    const lone = new LoneGossip({ pushPullInterval: 0, reconnectInterval: 0 })
    lone.receive(...Array.from({ length: 20 }, (_, i) => alive({ incarnation: 1, name: `m${i}` })))
    lone.advance(10_000)
    lone.gossip.receive({ type: 'relays-silent' }, lone.now)
    lone.advance(0)
    assert.notEqual(lone.answerMemberPings().length, 0)
    // The next step is due in a quarter of a probe interval.
    lone.now += 250 + lateMs
    lone.advance(2_000)
    return lone.answerMemberPings().length > 0
  }
  assert.equal(continuesAfter(3_000), true)
  assert.equal(continuesAfter(3_001), false)
})
