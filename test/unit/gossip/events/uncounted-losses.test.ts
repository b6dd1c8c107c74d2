/** A loss among evicted or omitted sequences cannot be counted, but it is reported. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { textOf } from '../../../../src/util/bytes.ts'
import {
  answer,
  EventMember,
  newest,
  numbered,
  sequence,
  watermarks,
} from '../../../support/actors/event-member.ts'

const HOUR = 3_600_000
const jobs = (count: number, ageMs: number) =>
  Array.from({ length: count }, (_, i) => sequence(`job-${i}`, watermarks([1, ageMs]), 100 + i))
const listed = ({ gossip }: EventMember) =>
  gossip.events.starts.summarize().map(({ source }) => textOf(source))

function reports(member: EventMember): number {
  member.advance(0)
  return member.toDispatch.filter((mail) => mail.type === 'notice' && mail.notice.type === 'uncounted-loss')
    .length
}

/** A member that has delivered event 1 of `a` a second ago, and has evicted that sequence since. */
function afterEviction(): EventMember {
  const member = new EventMember()
  member.receive(numbered('a', 1))
  member.advance(1_000)
  member.receive(...Array.from({ length: 4_096 }, (_, i) => numbered(`job-${i}`, 1, 100 + i, 2 + i)))
  assert.equal(reports(member), 0)
  return member
}

test('reports an unknown sender from before an eviction once, unless it predates this member', () => {
  const member = afterEviction()
  member.merge({ sequences: [sequence('b', watermarks([1, 5_000]))] })
  assert.equal(reports(member), 0)
  member.merge({ sequences: [sequence('b', watermarks([1, 500]))] })
  assert.equal(reports(member), 1)
  member.advance(60_000)
  member.merge({ sequences: [sequence('b', watermarks([1, 60_500]))] })
  assert.equal(reports(member), 1)
})

test('reports the skipped events of an evicted sender that returns, at most every 30 s', () => {
  const member = afterEviction()
  member.receive(numbered('a', 3, 7, 5_000))
  member.receive(answer({ poll: 1, watermarks: watermarks([2, 500], [3, 0]) }))
  assert.deepEqual([member.heard().at(-1), reports(member)], ['a-3', 1])
  member.advance(1_000)
  member.merge({ sequences: [sequence('b', watermarks([1, 500]))] })
  member.advance(28_000)
  assert.equal(reports(member), 1)
  member.advance(1_000)
  assert.equal(reports(member), 2)
})

test('reports the parked events of a sequence that it evicts', () => {
  const member = new EventMember()
  member.receive(numbered('a', 5))
  member.advance(10)
  member.receive(...Array.from({ length: 4_096 }, (_, i) => numbered(`job-${i}`, 1, 100 + i, 6 + i)))
  assert.equal(reports(member), 1)
})

test('reports a missed event in a state whose writer may have evicted other senders', () => {
  for (const [count, expected] of [
    [3_999, 0],
    [4_000, 1],
  ]) {
    const member = new EventMember()
    member.advance(1_000)
    member.merge({ sequences: [...jobs(count - 1, 5_000), sequence('b', watermarks([1, 500]))] })
    assert.equal(reports(member), expected)
  }
})

test('reports a missed event that is older than a day, and passes it on for a day', () => {
  const member = new EventMember()
  member.advance(1_000)
  member.suspendedMs += 30 * HOUR
  const idle = (name: string, hours: number) => sequence(name, watermarks([1, hours * HOUR]))
  member.merge({ sequences: [idle('earlier', 40), idle('recent', 23)] })
  assert.deepEqual([reports(member), listed(member)], [0, ['earlier', 'recent']])
  member.merge({ sequences: [idle('missed', 26), idle('latest', 25)] })
  assert.deepEqual([reports(member), listed(member)], [1, ['recent', 'missed', 'latest']])
  member.now += 25 * HOUR
  member.receive()
  assert.deepEqual(listed(member), ['recent'])
})

test('reports nothing of a full state that welcomes this member', () => {
  const member = new EventMember({ hasJoined: false })
  member.join({ sequences: jobs(4_000, 0) })
  assert.equal(reports(member), 0)
})

test('reports nothing after an eviction for a sender whose events it has delivered', () => {
  const member = afterEviction()
  member.advance(1_000)
  member.merge({ sequences: [sequence('job-5', watermarks([1, 1_000]), 105)] })
  assert.equal(reports(member), 0)
})

test('reports nothing after an eviction for events from before the join that a peer received late', () => {
  const member = new EventMember()
  member.receive(numbered('a', 1))
  member.advance(1_000)
  member.merge({ sequences: [sequence('b', watermarks([1, 5_000]))] })
  member.receive(newest('b', 'b', 2))
  member.receive(...Array.from({ length: 4_095 }, (_, i) => numbered(`job-${i}`, 1, 100 + i, 2 + i)))
  member.merge({ sequences: [sequence('b', watermarks([1, 500]))] })
  assert.equal(reports(member), 0)
})
