/** What the benchmarks of large clusters count as a wrong entry, and as a false failure. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemberLists } from '../../support/large/member-lists.ts'

const [SPLIT_AT, HEALED_AT] = [100, 200]

/** Three members that list each other. Member 1 is Serf's. */
function formed() {
  const lists = new MemberLists()
  const kinds = ['Folkmoot', 'Serf', 'Folkmoot'] as const
  const members = kinds.map((kind) => ({ kind, number: lists.add(kind), ip: '' }))
  lists.observe(members)
  for (const observer of members)
    for (const subject of members) lists.record(observer.number, subject.number, true, 1)
  return { lists, members }
}

/** Member 2 was cut off, and member 0 detected that in time. */
function healed(): MemberLists {
  const { lists, members } = formed()
  lists.split([members[2]], SPLIT_AT)
  lists.record(0, 2, false, SPLIT_AT + 1)
  lists.heal(HEALED_AT)
  lists.observe(members)
  return lists
}

test('a split makes the entries about the other side wrong', () => {
  const { lists, members } = formed()
  assert.equal(lists.wrongEntries, 0)
  lists.split([members[2]], SPLIT_AT)
  lists.observe(members)
  assert.equal(lists.wrongEntries, 4)
})

test('a healing is complete with the event that corrects the last entry', () => {
  const lists = healed()
  assert.equal(lists.wrongEntries, 1)
  lists.record(0, 2, true, HEALED_AT + 5)
  assert.equal(lists.wrongEntries, 0)
  assert.equal(lists.correctedAt, HEALED_AT + 5)
})

test('false failures are counted by the kind of the member that reports them', () => {
  const { lists } = formed()
  lists.record(0, 2, false, 2)
  lists.record(1, 2, false, 2)
  assert.deepEqual(lists.takeFalseFailures(), {
    members: 1,
    reports: { Folkmoot: 1, Serf: 1 },
    lateReports: 0,
  })
})

test('a report from before the healing is no false failure, even if it arrives after it', () => {
  const lists = healed()
  lists.record(1, 2, false, HEALED_AT - 1)
  assert.deepEqual(lists.takeFalseFailures(), { members: 0, reports: {}, lateReports: 0 })
})

test('a first report about the other side after the healing is late', () => {
  const lists = healed()
  lists.record(1, 2, false, HEALED_AT + 1)
  assert.deepEqual(lists.takeFalseFailures(), { members: 0, reports: {}, lateReports: 1 })
})

test('a report about a member that has returned is a false failure', () => {
  const lists = healed()
  lists.record(0, 2, true, HEALED_AT + 1)
  lists.record(0, 2, false, HEALED_AT + 2)
  assert.deepEqual(lists.takeFalseFailures(), { members: 1, reports: { Folkmoot: 1 }, lateReports: 0 })
})

test('a leave corrects an entry, and a report of it as a failure is counted separately', () => {
  const { lists, members } = formed()
  lists.leave(members[2], SPLIT_AT)
  lists.observe(members.slice(0, 2))
  lists.recordLeave(0, 2, SPLIT_AT + 1)
  assert.equal(lists.wrongEntries, 1)
  assert.deepEqual(lists.countWrongEntries(), { Serf: 1 })
  assert.deepEqual(lists.failedLeaves, {})
  lists.record(1, 2, false, SPLIT_AT + 2)
  assert.deepEqual(lists.failedLeaves, { Folkmoot: { Serf: 1 } })
  assert.equal(lists.falselyFailedCount, 0)
})
