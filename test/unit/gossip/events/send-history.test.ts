import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SendHistory } from '../../../../src/gossip/events/send-history.ts'
import { watermarks } from '../../../support/actors/event-member.ts'
import fc from '../../../support/fast-check.ts'

const ALL = Number.POSITIVE_INFINITY

test('never takes an event for older than it is', () => {
  const pauses = fc.array(fc.integer({ min: 0, max: 5_000 }), { minLength: 1, maxLength: 200, size: 'max' })
  fc.assert(
    fc.property(pauses, fc.nat(300), fc.nat(500_000), (gaps, latency, joinedAt) => {
      const [sender, receiver] = [new SendHistory(), new SendHistory()]
      let now = 0
      let old = 0
      for (const [i, gap] of gaps.entries()) {
        now += gap
        sender.add(i + 1, now)
        if (now < joinedAt) old = i + 1
      }
      receiver.merge(sender.aged(now, ALL), now + latency)
      assert.ok(receiver.sentBefore(joinedAt) <= old)
      assert.equal(receiver.sentBefore(ALL), gaps.length)
    }),
  )
})

test('keeps 32 watermarks, more of them for recent events', () => {
  const history = new SendHistory()
  for (let number = 1; number <= 10_000; number++) history.add(number, number * 20)
  assert.equal(history.aged(200_000, ALL).length, 32)
  for (const back of [10, 100, 1_000, 4_000])
    assert.ok(history.sentBefore((10_000 - back) * 20) > 10_000 - 2 * back)
})

test('keeps the earliest time of each number, and few watermarks of a burst', () => {
  const history = new SendHistory()
  for (const number of [1, 2, 3, 4]) history.add(number, 100 + number)
  history.add(4, 150)
  assert.deepEqual(history.aged(200, ALL), watermarks([1, 99], [4, 96]))
  history.merge(watermarks([2, 150], [3, 10], [6, 0]), 200)
  assert.deepEqual(history.aged(200, ALL), watermarks([2, 150], [4, 96], [6, 0]))
})

test('samples the last watermark of each age', () => {
  const history = new SendHistory()
  history.merge(watermarks([1, 9_000], [2, 5_000], [3, 3_000], [4, 2_000], [5, 500]), 10_000)
  assert.deepEqual(history.sample(10_000, [1_000, 4_000, 16_000], ALL), watermarks([2, 5_000], [4, 2_000]))
})
